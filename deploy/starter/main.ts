import { existsSync } from "node:fs";
import process from "node:process";
import { startApp } from "./server/app.ts";

if (existsSync(".env")) process.loadEnvFile();
const { PORT = 8000, DATA_DIR = "data", PASSWORD = "demo", URSULA_URL } = process.env;
const { QUESTIONS_PER_MINUTE = 20, SILENCE_MS = 10_000 } = process.env;

const app = await startApp({
  port: Number(PORT),
  dataDir: DATA_DIR,
  password: PASSWORD,
  ursula: URSULA_URL?.split(",").map((url) => url.trim()) ?? Number(PORT) + 1,
  questionsPerMinute: Number(QUESTIONS_PER_MINUTE),
  silenceMs: Number(SILENCE_MS),
  isDev: process.argv.includes("--dev"),
});
const hint = PASSWORD === "demo" ? ' and the password "demo"' : "";
console.log(`Open ${app.url}, and log in with any name${hint}.`);

for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, app.close);
