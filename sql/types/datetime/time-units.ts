/** PostgreSQL's names for time units, used in interval input and as the fields of EXTRACT and `date_trunc`. */

export type TimeUnit =
  | 'microsecond'
  | 'millisecond'
  | 'second'
  | 'minute'
  | 'hour'
  | 'day'
  | 'week'
  | 'month'
  | 'quarter'
  | 'year'
  | 'decade'
  | 'century'
  | 'millennium'
  | 'timezone'
  | 'timezone_hour'
  | 'timezone_minute';

/** Maps each spelling to its unit. Words are truncated to ten letters before lookup, so some keys are truncated too. */
export const TIME_UNITS: ReadonlyMap<string, TimeUnit> = new Map<string, TimeUnit>([
  ...words('microsecond', 'us', 'usec', 'usecs', 'useconds', 'microsecon'),
  ...words('millisecond', 'ms', 'msec', 'msecs', 'mseconds', 'millisecon'),
  ...words('second', 's', 'sec', 'secs', 'seconds'),
  ...words('minute', 'm', 'min', 'mins', 'minutes'),
  ...words('hour', 'h', 'hr', 'hrs', 'hours'),
  ...words('day', 'd', 'days'),
  ...words('week', 'w', 'weeks'),
  ...words('month', 'mon', 'mons', 'months'),
  ...words('quarter', 'qtr'),
  ...words('year', 'y', 'yr', 'yrs', 'years'),
  ...words('decade', 'dec', 'decs', 'decades'),
  ...words('century', 'c', 'cent', 'centuries'),
  ...words('millennium', 'mil', 'mils', 'millennia'),
  ...words('timezone'),
  ...words('timezone_hour', 'timezone_h'),
  ...words('timezone_minute', 'timezone_m'),
]);

function words(unit: TimeUnit, ...names: string[]): [string, TimeUnit][] {
  return [unit, ...names].map((name) => [name, unit]);
}
