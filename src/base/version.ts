/** The version of serf-ts. A test keeps it equal to the version in package.json. */
export const version = "2.0.0";
