// Runs the probe with Bun's fake timers, installed before the import.
const { jest, test } = require('bun:test');
const probe = require('./probe.cjs');

jest.useFakeTimers({ now: 1_000_000_000_000 });

test('probe', () => probe(require('quorate/testing')), 120_000);
