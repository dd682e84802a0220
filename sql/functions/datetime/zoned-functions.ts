/** `date_add`, `date_subtract` and `AT LOCAL`, which the parser rewrites to `timezone(x)`. */
import { entry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import {
  addToTimestamptz,
  timestampOfTimestamptz,
  timestamptzOfTimestamp,
} from '../../types/datetime/temporal.ts';
import { offsetAt, zoneNamed } from './temporal-functions.ts';
import type { Interval } from '../../types/datum.ts';
import { timetzAt } from '../../types/datetime/time-tz.ts';
import { negateInterval } from '../../types/intervals/interval.ts';
import { INTERVAL, TEXT, TIMESTAMP, TIMESTAMPTZ, TIMETZ } from '../../types/sql-type.ts';

const STABLE = { volatility: 'stable' } as const;

function shifting(name: string, signed: (by: Interval) => Interval): FunctionEntry[] {
  return [
    entry(
      name,
      [TIMESTAMPTZ, INTERVAL],
      TIMESTAMPTZ,
      (time, by, ctx) => addToTimestamptz(time, signed(by), ctx.timeZone),
      STABLE,
    ),
    entry(name, [TIMESTAMPTZ, INTERVAL, TEXT], TIMESTAMPTZ, (time, by, zone) =>
      addToTimestamptz(time, signed(by), zoneNamed(zone)),
    ),
  ];
}

export const ZONED_FUNCTIONS: readonly FunctionEntry[] = [
  ...shifting('date_add', (by) => by),
  ...shifting('date_subtract', negateInterval),
  entry(
    'timezone',
    [TIMESTAMPTZ],
    TIMESTAMP,
    (time, ctx) => timestampOfTimestamptz(time, ctx.timeZone),
    STABLE,
  ),
  entry(
    'timezone',
    [TIMESTAMP],
    TIMESTAMPTZ,
    (time, ctx) => timestamptzOfTimestamp(time, ctx.timeZone),
    STABLE,
  ),
  entry(
    'timezone',
    [TIMETZ],
    TIMETZ,
    (time, ctx) => timetzAt(time, offsetAt(ctx.transactionMicros, ctx.timeZone)),
    STABLE,
  ),
];
