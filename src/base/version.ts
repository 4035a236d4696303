/** The version of package.json. A test keeps them equal. */
export const version = "0.8.0";
