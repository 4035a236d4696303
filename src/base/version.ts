/** The version of serf-ts. A test keeps it equal to the version in package.json. */
export const version = "1.1.0";
