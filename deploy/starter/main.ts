import process from "node:process";
import { startApp } from "./app.ts";

const port = Number(process.env.PORT ?? 8000);
const app = await startApp({ dataDir: "./data", port, streamsPort: port + 1 });
console.log(`Open ${app.url}, and log in as kim or sam with the password "demo".`);

for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, app.close);
