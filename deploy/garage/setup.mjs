// Gives a new Garage node its layout, an access key and the bucket `ursula`. It can run again.
// Garage's image has no shell, so this uses the admin API.

import process from "node:process";

const { GARAGE_ADMIN_URL, GARAGE_ADMIN_TOKEN, GARAGE_KEY_ID, GARAGE_SECRET_KEY } = process.env;
const BUCKET = "ursula";

/**
 * Calls the admin API, and exits if that fails.
 *
 * @param {string} operation
 * @param {object} [body]
 */
async function call(operation, body) {
  const response = await fetch(`${GARAGE_ADMIN_URL}/v2/${operation}`, {
    method: body === undefined ? "GET" : "POST",
    headers: { authorization: `Bearer ${GARAGE_ADMIN_TOKEN}` },
    body: JSON.stringify(body),
  });
  if (response.ok) return await response.json();
  console.error(`${operation} failed: ${await response.text()}`);
  process.exit(1);
}

const { layoutVersion, nodes: [node] } = await call("GetClusterStatus");
if (layoutVersion === 0) {
  // With one node, the capacity limits nothing.
  const role = { id: node.id, zone: "local", capacity: 1e12, tags: [] };
  await call("UpdateClusterLayout", { roles: [role] });
  await call("ApplyClusterLayout", { version: 1 });
}

const accessKeyId = GARAGE_KEY_ID;
/** @type {{ id: string }[]} */
const keys = await call("ListKeys");
if (!keys.some(({ id }) => id === accessKeyId)) {
  await call("ImportKey", { accessKeyId, secretAccessKey: GARAGE_SECRET_KEY, name: BUCKET });
}

/** @type {{ id: string, globalAliases: string[] }[]} */
const buckets = await call("ListBuckets");
const bucket = buckets.find(({ globalAliases }) => globalAliases.includes(BUCKET)) ??
  await call("CreateBucket", { globalAlias: BUCKET });
const permissions = { read: true, write: true };
await call("AllowBucketKey", { bucketId: bucket.id, accessKeyId, permissions });
