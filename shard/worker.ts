// Apps that embed the server compile it with `--include shard/worker.ts`.
import "../server/worker.ts";
