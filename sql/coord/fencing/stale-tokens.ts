/**
 * Reports a stale fencing token as 55Q01. The key-value layer reports the failed existence check as a serialization
 * conflict, which clients would retry although no retry can succeed.
 */
import { KvError, SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { fromKv } from '../../errors/from-kv.ts';
import { SqlError, isSerializationFailure } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { FencingToken, FencingTokens } from './fencing-tokens.ts';
import type { CoordSession } from '../coord-services.ts';

export function staleToken({ lock }: FencingToken): SqlError {
  return new SqlError(
    SQLSTATE.STALE_FENCING_TOKEN,
    `the fencing token of lock "${lock}" is not current`,
    {
      detail: 'The lock was released, its lease has ended, or it never had this token.',
      hint: 'Stop the work that the lock protects. Acquire the lock again to get a new token.',
    },
  );
}

/**
 * Returns 55Q01 in place of a serialization conflict if one of the transaction's tokens is stale, and otherwise
 * `error`. It reads the grants again, because a transaction can have several conflicts and only one is reported.
 */
export function* blameStaleToken(
  ctx: CoordSession,
  tokens: FencingTokens | undefined,
  error: unknown,
): Steps<unknown> {
  if (tokens === undefined || !isSerializationFailure(fromKv(error))) return error;
  const stale = yield* findStaleToken(ctx, tokens);
  return stale === undefined ? error : staleToken(stale);
}

/** Returns a token whose grant is gone. A grant that cannot be read counts as current, and COMMIT still checks it. */
export function* findStaleToken(
  ctx: CoordSession,
  tokens: FencingTokens,
): Steps<FencingToken | undefined> {
  try {
    for (const token of tokens.checked()) if (!(yield* isGrantedNow(ctx, token))) return token;
  } catch (failure) {
    if (!(failure instanceof KvError)) throw failure;
  }
  return undefined;
}

/** Reads the grant outside the transaction. A latest read waits for a release that is still committing. */
export function* isGrantedNow(ctx: CoordSession, { key, table }: FencingToken): Steps<boolean> {
  const { kv } = ctx.shared;
  try {
    return (yield* wait(kv.latestGet(key, table, ctx.signal))) !== undefined;
  } catch (error) {
    if (!(error instanceof SchemaMismatch)) throw error;
    // GRANT and ANALYZE give `coord.locks` a new version. Version 0 means that the extension was dropped.
    const newest = { tableId: table.tableId, version: error.foundVersion };
    if (newest.version === 0) return false;
    return (yield* wait(kv.latestGet(key, newest, ctx.signal))) !== undefined;
  }
}
