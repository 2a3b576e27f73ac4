// A Mocha reporter that writes the outcomes to the file ARAKOON_SUITE_REPORT. It leaves out the tests that pass
// without a connection, because those only check how the library builds its commands.

const { subscribe } = require("node:diagnostics_channel");
const { writeFileSync } = require("node:fs");

module.exports = function Reporter(runner) {
  const outcomes = [];
  let connected = false;
  const record = (test, state, message) => outcomes.push({ name: test.fullTitle(), state, message });
  subscribe("net.client.socket", () => (connected = true));
  runner.on("test", () => (connected = false));
  runner.on("pass", (test) => connected && record(test, "passed", ""));
  runner.on("fail", (test, error) => record(test, "failed", String(error.message)));
  runner.on("pending", (test) => record(test, "skipped", ""));
  runner.on("end", () => writeFileSync(process.env.ARAKOON_SUITE_REPORT, JSON.stringify(outcomes, null, 1)));
};
