/** Validates the arguments of `query` in all the forms that `pg` accepts, and delivers the outcome in the same form. */
import type { Request } from './connection.ts';
import { wireValueOf } from './parameters.ts';

/** The wire protocol encodes the parameter count in 16 bits. */
const PARAMETERS_MAX = 65_535;

export interface TypeParsers {
  getTypeParser(oid: number, format?: 'text' | 'binary'): (text: string) => unknown;
}

/** An object that speaks the protocol itself, such as a `pg-cursor` or a `pg-copy-streams` stream. */
export interface Submittable {
  submit(connection: unknown): void;
  handleError?(error: unknown): void;
  callback?: unknown;
}

export interface StatementCall {
  readonly request: Request;
  /** Whether the call is `query(text, parameters)` without a callback. */
  readonly isPlain: boolean;
  readonly hasArrayRows: boolean;
  readonly types: TypeParsers | undefined;
}

export type Call = StatementCall | Submittable;

type Callback = (error: unknown, ...values: unknown[]) => void;

interface Config {
  readonly text?: unknown;
  readonly values?: unknown;
  readonly name?: unknown;
  readonly rowMode?: unknown;
  readonly queryMode?: unknown;
  readonly binary?: unknown;
  readonly types?: Partial<TypeParsers>;
  readonly callback?: unknown;
  readonly submit?: unknown;
}

/** Implements a `query` method. `run` is called synchronously, so calls keep their order. */
export function dispatchQuery(args: unknown[], run: (call: Call) => Promise<unknown>): unknown {
  const [first, second, third] = args;
  const config: Config = typeof first === 'object' && first !== null ? first : { text: first };
  const callback = [third, second, config.callback].find((each) => typeof each === 'function');
  if (typeof config.submit === 'function') {
    const submittable = first as Submittable;
    submittable.callback ??= callback;
    run(submittable).catch((error: unknown) => submittable.handleError?.(error));
    return submittable;
  }
  const values = (typeof second === 'function' ? undefined : second) ?? config.values ?? [];
  const isPlain = typeof first === 'string' && callback === undefined;
  return withCallback(runStatement(config, values, isPlain, run), callback);
}

/** Returns `work`, or else passes its outcome to `callback` if that is a function. */
export function withCallback<T>(work: Promise<T>, callback: unknown): Promise<T> | undefined {
  if (typeof callback !== 'function') return work;
  work.then(
    (value) => (callback as Callback)(undefined, value),
    (error: unknown) => (callback as Callback)(error),
  );
  return undefined;
}

async function runStatement(
  config: Config,
  values: unknown,
  isPlain: boolean,
  run: (call: Call) => Promise<unknown>,
): Promise<unknown> {
  const request = requestOf(config, values);
  const types =
    config.types?.getTypeParser === undefined ? undefined : (config.types as TypeParsers);
  try {
    return await run({ request, isPlain, hasArrayRows: config.rowMode === 'array', types });
  } catch (error) {
    // Point the stack trace at the caller of `query` instead of the protocol code.
    Error.captureStackTrace(error as Error, runStatement);
    throw error;
  }
}

function requestOf(config: Config, parameters: unknown): Request {
  const name = typeof config.name === 'string' ? config.name : '';
  const text = config.text ?? (name === '' ? undefined : '');
  if (typeof text !== 'string') {
    throw new TypeError('the statement must be a string, or an object such as { text, values }');
  }
  if (text.includes('\0') || name.includes('\0')) {
    throw new TypeError('a statement cannot contain a NUL character');
  }
  if (config.binary === true) {
    throw new TypeError(
      'query() does not support binary results; connect a driver to the cluster URL instead',
    );
  }
  if (!Array.isArray(parameters)) throw new TypeError('the parameters must be an array');
  if (parameters.length > PARAMETERS_MAX) {
    throw new RangeError(`a statement can have at most ${PARAMETERS_MAX} parameters`);
  }
  const values = Array.from(parameters, wireValueOf);
  return name === '' && config.queryMode !== 'extended' ? { text, values } : { text, values, name };
}
