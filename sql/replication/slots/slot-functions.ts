/** The session's part of the SQL functions on replication slots (sql/functions/system/slot-functions.ts). */
import { heapHasRoomFor } from '../../../base/heap-gauge.ts';
import { publishedTimestamp } from '../../../base/kv/run-transaction.ts';
import { type Steps, wait } from '../../../base/steps.ts';
import { minTimestamp, type Timestamp } from '../../../base/timestamp.ts';
import { allocationFailure } from '../../errors/out-of-memory.ts';
import { SqlError, invalidParameterValue, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { once } from '../../exec/evaluation-wait.ts';
import type { ChangesRequest, SlotChange, SlotHooks } from '../../functions/session-hooks.ts';
import type { LogicalStream } from '../decoding/logical-stream.ts';
import { confirmedBy, formatLsn, lsnOf, xidOf } from '../../catalog/replication/lsn.ts';
import { twoPhaseRefused } from '../../catalog/replication/slot-errors.ts';
import type { SessionContext } from '../../session/state/session-context.ts';
import { textUpToNul } from '../decoding/plugin.ts';
import { emitMessage } from './emit-message.ts';
import type { ClaimedSlot, SessionSlots } from './session-slots.ts';
import { openDecoder, requireReplicationRole } from './slot-access.ts';

/** The estimated heap size of a change, without its data. */
const CHANGE_BYTES = 128;

export function slotHooks(ctx: SessionContext, slots: SessionSlots): SlotHooks {
  const { shared } = ctx;
  const perform = <T>(action: string, work: () => Promise<T>): T =>
    once(action, () => asSlotUser(ctx, work));
  return {
    currentPosition: () =>
      lsnOf(once('current position', () => wait(publishedTimestamp(shared.kv, ctx.signal)))),
    emit: (message) => once('emit message', () => emitMessage(ctx, message)),
    create: (options) =>
      perform('create slot', async () => {
        if (options.isTwoPhase) throw twoPhaseRefused();
        if (ctx.block?.txn.hasWrites === true) throw afterWrites();
        return (await slots.create(options)).confirmed;
      }),
    copy: (from, name, changes) =>
      perform('copy slot', async () => {
        const source = await slots.find(from);
        const { isTemporary = source.isTemporary, plugin = source.plugin } = changes;
        return (await slots.create({ name, plugin, isTemporary, source })).confirmed;
      }),
    drop: (name) => perform('drop slot', () => slots.drop(name, false, () => requireSlotUser(ctx))),
    advance: (name, target) =>
      perform('advance slot', () => slots.consume(name, (held) => advance(ctx, held, target))),
    changes: (request) =>
      perform('read slot', () => slots.consume(request.name, (held) => read(ctx, held, request))),
  };
}

/** Slots are read outside the session's transaction, which would otherwise verify the roles (ACCESS-1). */
function* asSlotUser<T>(ctx: SessionContext, work: () => Promise<T>): Steps<T> {
  yield* wait(ctx.shared.nodeRoles.confirm(ctx.signal));
  requireSlotUser(ctx);
  ctx.effects.noteLasting('it used a replication slot');
  return yield* wait(work());
}

function requireSlotUser({ roles, settings }: SessionContext): void {
  requireReplicationRole(roles, settings.config.user, 'use replication slots');
}

function afterWrites(): SqlError {
  const message = 'cannot create logical replication slot in transaction that has performed writes';
  return new SqlError(SQLSTATE.ACTIVE_SQL_TRANSACTION, message);
}

async function advance(
  ctx: SessionContext,
  { slot, store }: ClaimedSlot,
  target: bigint,
): Promise<bigint> {
  if (target === 0n) throw invalidParameterValue('invalid target WAL LSN');
  if (target < slot.confirmed) {
    const message = `cannot advance replication slot to ${formatLsn(target)}, minimum is ${formatLsn(slot.confirmed)}`;
    throw new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, message);
  }
  const current = lsnOf(await publishedTimestamp(ctx.shared.kv, ctx.signal));
  const confirmed = target < current ? target : current;
  const { sentTxns, sentBytes } = slot;
  await store({ confirmed, after: confirmedBy(confirmed), sentTxns, sentBytes });
  return confirmed;
}

async function read(
  ctx: SessionContext,
  { slot, store }: ClaimedSlot,
  { options, upTo, countMax, isBinary, isConsuming }: ChangesRequest,
): Promise<readonly SlotChange[]> {
  const { signal } = ctx;
  const now = await publishedTimestamp(ctx.shared.kv, signal);
  const lastTs = upTo === undefined ? now : minTimestamp(now, confirmedBy(upTo));
  const decoder = await openDecoder(ctx, slot, { after: slot.after, options, signal });
  try {
    if (decoder.isBinary && !isBinary) {
      throw notSupported(
        `logical decoding output plugin "${slot.plugin}" produces binary output, but the function expects textual data`,
        'Use pg_logical_slot_get_binary_changes() or pg_logical_slot_peek_binary_changes().',
      );
    }
    const result = new CollectedChanges(isBinary ? 'latin1' : 'utf8');
    const after = await result.collect(decoder, { after: slot.after, lastTs, countMax });
    signal.throwIfAborted();
    requireSlotUser(ctx);
    if (isConsuming) {
      const sentTxns = slot.sentTxns + result.txns;
      const sentBytes = slot.sentBytes + result.bytes;
      await store({ confirmed: lsnOf(after), after, sentTxns, sentBytes });
    }
    return result.changes;
  } finally {
    decoder.close();
  }
}

/** The result of one call. It is complete before the slot advances, so a failed read consumes nothing. */
class CollectedChanges {
  readonly changes: SlotChange[] = [];
  txns = 0;
  bytes = 0;
  readonly #encoding: 'latin1' | 'utf8';

  constructor(encoding: 'latin1' | 'utf8') {
    this.#encoding = encoding;
  }

  /** Collects whole transactions, and returns the timestamp up to which it has all of them. */
  async collect(
    decoder: LogicalStream,
    bounds: { readonly after: Timestamp; readonly lastTs: Timestamp; readonly countMax: number },
  ): Promise<Timestamp> {
    const { after, lastTs, countMax } = bounds;
    if (lastTs <= after) return after;
    decoder.resolveSoon(lastTs);
    for (let txnTs = after; ;) {
      const { bytes, messages, resolved } = await decoder.next();
      requireMemory(2 * bytes.length + messages.length * CHANGE_BYTES);
      for (const { ts, offset, start, end, isStandalone } of messages) {
        if (ts !== txnTs) {
          if (this.changes.length >= countMax) return txnTs;
          if (ts > lastTs) return lastTs;
          txnTs = ts;
          this.txns++;
        }
        this.bytes += end - start;
        const data =
          this.#encoding === 'utf8'
            ? textUpToNul(bytes.subarray(start, end))
            : bytes.toString('latin1', start, end);
        this.changes.push({ lsn: lsnOf(ts, offset), xid: isStandalone ? 0 : xidOf(ts), data });
      }
      if (this.changes.length >= countMax && resolved >= txnTs) return txnTs;
      if (resolved >= lastTs) return lastTs;
    }
  }
}

function requireMemory(bytes: number): void {
  if (heapHasRoomFor(bytes)) return;
  throw allocationFailure(bytes).with({
    hint: 'Read fewer changes at a time with upto_nchanges, or stream them over a replication connection.',
  });
}
