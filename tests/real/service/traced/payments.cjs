// A service that asks a bank, and gives up after ten seconds.

const { HttpInstrumentation } = require("@opentelemetry/instrumentation-http");
const { UndiciInstrumentation } = require("@opentelemetry/instrumentation-undici");
const { NodeSDK } = require("@opentelemetry/sdk-node");

new NodeSDK({ instrumentations: [new HttpInstrumentation(), new UndiciInstrumentation()] }).start();

const askBank = (path) => fetch(process.env.BANK_URL + path, { signal: AbortSignal.timeout(10_000) });

async function answer(_, response) {
  try {
    await Promise.all([askBank("/rates"), askBank("/balance")]);
  } catch {
    response.statusCode = 504;
  }
  response.end();
}

// The SDK instruments only modules that are loaded after its start.
require("node:http").createServer(answer).listen(process.env.PORT, "127.0.0.1");
