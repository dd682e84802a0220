/**
 * Represents a call of a built-in function, operator or cast as plain data, and evaluates it outside the session. A
 * node offloads calls that would block its event loop to a worker process (`CallRunner`).
 */
import { must } from '../../base/assert.ts';
import type { SqlErrorFields } from '../errors/sql-error.ts';
import { SqlError } from '../errors/sql-error.ts';
import type { SqlState } from '../errors/sqlstate.ts';
import type { CastContext } from '../types/casts/casts.ts';
import { findCast } from '../types/casts/casts.ts';
import type { Datum, Row } from '../types/datum.ts';
import { hasTypeDefinition } from '../types/sql-type.ts';
import type { FormatContext, ReadContext } from '../types/format-context.ts';
import { sqlJsonImpl } from './json/sql-json-calls.ts';
import type { SqlType } from '../types/sql-type.ts';
import { typeOfOid } from '../types/type-registry.ts';
import { listArray } from '../types/arrays/array.ts';
import { resolveTimeZone } from '../types/zones/zone-names.ts';
import type { CallTarget, EvalContext, SettingsContext } from './eval-context.ts';
import { resolveBinary } from './operators/operators.ts';
import { resolveFunction, resolveSetFunction } from './scalar-functions.ts';
import { quantified } from './operators/quantified.ts';
import {
  functionInCollation,
  operatorInCollation,
  setFunctionInCollation,
} from './text/collated-calls.ts';

/** The part of the session that an offloaded call may read. */
export interface CallSettings {
  readonly format: Omit<FormatContext, 'timeZone'>;
  readonly timeZone: string;
  readonly transactionMicros: bigint;
  readonly named: ReadonlyMap<string, string | undefined>;
}

export interface OffloadedCall {
  readonly target: CallTarget;
  readonly settings: CallSettings;
  readonly args: Row;
}

export type CallOutcome =
  | { readonly kind: 'value'; readonly value: Datum }
  | {
      readonly kind: 'error';
      readonly sqlState: SqlState;
      readonly message: string;
      readonly fields: SqlErrorFields;
    }
  /** The worker cannot evaluate the call, for example because it needs the catalog. The session evaluates it. */
  | { readonly kind: 'declined' };

export const DECLINED: CallOutcome = { kind: 'declined' };

/** The port to worker processes. */
export interface CallRunner {
  /** Evaluates the call in a worker. Rejects with the signal's reason if the signal is aborted. */
  run(call: OffloadedCall, signal: AbortSignal): Promise<CallOutcome>;
}

const NAMED_SETTINGS = [
  'default_text_search_config',
  'lc_monetary',
  'pg_trgm.similarity_threshold',
  'pg_trgm.word_similarity_threshold',
  'pg_trgm.strict_word_similarity_threshold',
];

export function callSettingsOf(ctx: ReadContext & SettingsContext): CallSettings {
  const { dateStyle, dateOrder, intervalStyle, extraFloatDigits, byteaOutput } = ctx;
  return {
    format: { dateStyle, dateOrder, intervalStyle, extraFloatDigits, byteaOutput },
    timeZone: ctx.timeZone.name,
    transactionMicros: ctx.transactionMicros,
    named: new Map(NAMED_SETTINGS.map((name) => [name, ctx.setting(name)])),
  };
}

export function failedWith({ sqlState, message, detail, hint, context }: SqlError): CallOutcome {
  return { kind: 'error', sqlState, message, fields: { detail, hint, context } };
}

export function evaluateOffloaded({ target, settings, args }: OffloadedCall): CallOutcome {
  let evaluate: Implementation;
  try {
    evaluate = implementationOf(target);
  } catch {
    return DECLINED;
  }
  // `needsSession` sets a flag as well as throwing, because the evaluated function may catch the error.
  const session = { isNeeded: false };
  const needsSession = (): never => {
    session.isNeeded = true;
    throw new Error('the offloaded call needs its session');
  };
  let outcome = DECLINED;
  try {
    const value = evaluate(args, contextOf(settings, needsSession));
    outcome = { kind: 'value', value };
  } catch (error) {
    if (error instanceof SqlError && error.sqlState !== 'XX000') outcome = failedWith(error);
  }
  return session.isNeeded ? DECLINED : outcome;
}

type Implementation = (args: Row, ctx: EvalContext) => Datum;

function implementationOf(target: CallTarget): Implementation {
  const { kind, name, options, quantifier } = target;
  const types = target.types.map(restoredType);
  const collation = target.isCollated === true ? must(types[0]?.collation) : undefined;
  if (options !== undefined) return sqlJsonImpl(name, options, types);
  switch (kind) {
    case 'function': {
      const fn = must(resolveFunction(name, types));
      return (collation ? functionInCollation(fn, collation) : fn).impl;
    }
    case 'set function': {
      const plain = must(resolveSetFunction(name, types));
      const fn = collation ? setFunctionInCollation(plain, collation) : plain;
      return (args, ctx) => listArray([...fn.rows(args, ctx)]);
    }
    case 'operator': {
      const plain = resolveBinary(name, must(types[0]), must(types[1]));
      const operator = collation ? operatorInCollation(plain, collation) : plain;
      const impl = quantifier ? quantified(operator, quantifier) : operator.impl;
      return ([left = null, right = null], ctx) => impl(left, right, ctx);
    }
    case 'cast': {
      const { apply } = must(findCast(must(types[0]), must(types[1]), name as CastContext));
      return ([value = null], ctx) => apply(value, ctx);
    }
  }
}

/**
 * Replaces a deserialized built-in type with the canonical object, because some code compares built-in types by
 * identity.
 */
function restoredType(copy: SqlType): SqlType {
  const isBuiltIn = !hasTypeDefinition(copy) && copy.collation === undefined;
  return (isBuiltIn ? typeOfOid(copy.oid, copy.modifier) : undefined) ?? copy;
}

/**
 * Builds the evaluation context of an offloaded call. Reading a property that the context lacks calls `needsSession`,
 * which declines the call.
 */
function contextOf(
  { format, timeZone, transactionMicros, named }: CallSettings,
  needsSession: () => never,
): EvalContext {
  const known: Partial<EvalContext> = {
    ...format,
    timeZone: resolveTimeZone(timeZone) ?? needsSession(),
    transactionMicros,
    setting: (name) => (named.has(name) ? named.get(name) : needsSession()),
  };
  return new Proxy(known, {
    get: (_, name) => known[name as keyof EvalContext] ?? needsSession(),
  }) as EvalContext;
}
