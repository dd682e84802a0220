// Runs the probe with the mock timers of node:test, enabled before the import.
import { mock } from 'node:test';
import probe from './probe.cjs';

mock.timers.enable();
await probe(await import('quorate/testing'));
