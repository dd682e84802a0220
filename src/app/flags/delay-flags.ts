/**
 * The flags that emulate a slower network and disk. Nodes and benchmarks share them. Unlike a setting, a delay is never
 * saved, so that it cannot outlast an experiment.
 */
import type { Latency } from '../../../base/env/node/latency/delayed-ports.ts';
import { ConfigError } from '../node/config.ts';
import type { FlagValues, Flags } from './definition.ts';

/** A longer round trip or sync comes too close to the election timeout. */
const DELAY_MAX_MS = 400;

export const DELAY_FLAGS = {
  rtt: {
    value: 'ms',
    description: `For experiments: add this time, such as 0.2 or 60, to each round trip between nodes. At most ${DELAY_MAX_MS}.`,
    shownDefault: '0',
  },
  'sync-delay': {
    value: 'ms',
    description: `For experiments: add this time to each sync of the Raft log. At most ${DELAY_MAX_MS}.`,
    shownDefault: '0',
  },
} as const satisfies Flags;

export type DelayValues = Partial<FlagValues<typeof DELAY_FLAGS>>;

export const NO_LATENCY: Latency = { rttMs: 0, syncDelayMs: 0 };

/** Parses the flags. An omitted flag takes its value from `usual`. Throws `ConfigError` for an invalid value. */
export function delaysOf(values: DelayValues, usual: Latency = NO_LATENCY): Latency {
  return {
    rttMs: millisecondsOf(values, 'rtt') ?? usual.rttMs,
    syncDelayMs: millisecondsOf(values, 'sync-delay') ?? usual.syncDelayMs,
  };
}

/** Returns the flags that give a node these delays. */
export function delayArguments({ rttMs, syncDelayMs }: Latency): string[] {
  return [
    ...(rttMs === 0 ? [] : ['--rtt', String(rttMs)]),
    ...(syncDelayMs === 0 ? [] : ['--sync-delay', String(syncDelayMs)]),
  ];
}

function millisecondsOf(values: DelayValues, flag: keyof DelayValues): number | undefined {
  const text = values[flag];
  if (text === undefined) return undefined;
  const ms = Number(/^(\d+(?:\.\d{1,3})?)(?:ms)?$/.exec(text)?.[1]);
  if (ms <= DELAY_MAX_MS) return ms;
  throw new ConfigError(
    `--${flag} takes milliseconds from 0 to ${DELAY_MAX_MS}, such as 0.2 or 60, not "${text}"`,
  );
}
