/**
 * The classes by which errors are counted. They are PostgreSQL's SQLSTATE classes, except that the codes which tell an
 * operator most have their own. The list is fixed, because `RAISE` can produce any code.
 */

export const ERROR_CLASSES = {
  '40001': 'serialization conflict',
  '40003': 'unknown commit outcome',
  '40P01': 'deadlock',
  '55P03': 'lock timeout',
  '57014': 'canceled or timed out',
  '08': 'connection or protocol error',
  '0A': 'feature not supported',
  '22': 'invalid data',
  '23': 'constraint violation',
  '25': 'invalid transaction state',
  '28': 'authentication failure',
  '3D': 'unknown database',
  '42': 'syntax error or access rule violation',
  '53': 'insufficient resources',
  '54': 'limit exceeded',
  '55': 'object not in prerequisite state',
  '57': 'startup, shutdown or terminated session',
  '58': 'unavailable range or system error',
  '72': 'snapshot too old',
  P0: 'raised by a routine',
  XX: 'internal error',
  other: 'other error',
} as const;

export type ErrorClass = keyof typeof ERROR_CLASSES;

export type ErrorCounts = Readonly<Partial<Record<ErrorClass, number>>>;

export const ERROR_CLASS_NAMES = Object.keys(ERROR_CLASSES) as readonly ErrorClass[];

export function errorClassOf(sqlState: string): ErrorClass {
  const known = [sqlState, sqlState.slice(0, 2)].find((name) => Object.hasOwn(ERROR_CLASSES, name));
  return (known ?? 'other') as ErrorClass;
}

/** Returns a text such as `40P01 deadlock` or `23xxx constraint violation`. */
export function describeErrorClass(name: ErrorClass): string {
  return name === 'other' ? ERROR_CLASSES.other : `${name.padEnd(5, 'x')} ${ERROR_CLASSES[name]}`;
}
