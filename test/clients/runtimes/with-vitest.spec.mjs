// Runs the probe with vitest's fake timers, installed before the import.
import { createRequire } from 'node:module';
import { test, vi } from 'vitest';

vi.useFakeTimers({ now: 1_000_000_000_000 });
const testing = await import('quorate/testing');

test('probe', () => createRequire(import.meta.url)('./probe.cjs')(testing), 120_000);
