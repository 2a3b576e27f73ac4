// A Mocha reporter that writes the outcomes to the file ARAKOON_SUITE_REPORT. It leaves out the tests that pass
// without a connection, because those only check how the library builds its commands.

const { subscribe } = require("node:diagnostics_channel");
const { readFileSync, writeFileSync } = require("node:fs");

// For a failed `assert.ok`, Node quotes the source at a position in the compiled code, which is the wrong place. The
// stack has the right line.
function describe(error) {
  const place = /([^\s(]+\.spec\.ts):(\d+):/.exec(error.stack);
  if (!place || !String(error.message).startsWith("The expression evaluated to a falsy value")) {
    return String(error.message);
  }
  return readFileSync(place[1], "utf8").split("\n")[Number(place[2]) - 1].trim();
}

module.exports = function Reporter(runner) {
  const outcomes = [];
  let connected = false;
  const record = (test, state, message) => outcomes.push({ name: test.fullTitle(), state, message });
  subscribe("net.client.socket", () => (connected = true));
  runner.on("test", () => (connected = false));
  runner.on("pass", (test) => connected && record(test, "passed", ""));
  runner.on("fail", (test, error) => record(test, "failed", describe(error)));
  runner.on("pending", (test) => record(test, "skipped", ""));
  runner.on("end", () => writeFileSync(process.env.ARAKOON_SUITE_REPORT, JSON.stringify(outcomes, null, 1)));
};
