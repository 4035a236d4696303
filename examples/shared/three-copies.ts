/** Runs three copies of the service in the current folder, with HTTP on the ports 8081 to 8083, until Ctrl-C. */

import { startCopy } from "./copies.ts";

const a = await startCopy("a", { PORT: "8081" });
await startCopy("b", { PORT: "8082", JOIN: a.address });
const c = await startCopy("c", { PORT: "8083", JOIN: a.address });
console.log(`To kill c, run: kill -9 ${c.child.pid}`);
