// Runs the probe in Jest. Its command line chooses the environment and the fake timers.
const testing = require('quorate/testing');
const probe = require('./probe.cjs');

test('probe', () => probe(testing), 120_000);
