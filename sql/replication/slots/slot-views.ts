/** The cluster-wide rows of `pg_replication_slots`, `pg_stat_replication` and `pg_stat_replication_slots`. */
import { slotProtectionOwner } from '../../../base/kv/protections.ts';
import { TICKS_PER_MS, type Timestamp } from '../../../base/timestamp.ts';
import { READ_ALL_STATS } from '../../catalog/roles/roles-descriptor.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import { confirmedBy, lsnOf } from '../../catalog/replication/lsn.ts';
import type { ActiveSlotReport, ActiveSlots } from './active-slots.ts';
import type { ListedSlot } from '../../catalog/replication/slot-store.ts';
import { SlotStore } from '../../catalog/replication/slot-store.ts';
import { LSN_BIAS } from '../../types/modules/positions.ts';
import { sessionVisibility } from '../../activity/peer-sessions.ts';
import { microsOf } from '../../exec/session-env.ts';
import type { PrivilegeContext, SessionWith } from '../../session/state/session-context.ts';
import { REPLICATION_QUESTIONS } from '../questions.ts';

type ViewContext = SessionWith<'signal' | 'shared.kv'>;

async function activeSlots(
  { shared, signal }: ViewContext,
  here: ActiveSlots,
): Promise<readonly ActiveSlotReport[]> {
  const others = shared.kv.peers.askPeers(REPLICATION_QUESTIONS.slots, {});
  return [...(await here.report(signal)), ...(await others).flat()];
}

function allSlots({ shared, signal }: ViewContext): Promise<readonly ListedSlot[]> {
  return new SlotStore(shared.kv, signal).list();
}

export async function slotRows(ctx: ViewContext, here: ActiveSlots): Promise<Iterable<SystemRow>> {
  // In this order, an inactive slot shows the position that its last consumer has stored.
  const active = await activeSlots(ctx, here);
  const slots = await allSlots(ctx);
  const kept = ctx.shared.kv.space.keptHistory();
  return slots.map(({ id, name, plugin, database, isTemporary, confirmed, loss }) => {
    const pid = active.find(({ slotId }) => slotId === id)?.pid;
    const history = kept.find(({ owner }) => owner === slotProtectionOwner(name));
    const leftMs = loss === undefined ? history?.leftMs : undefined;
    const isAtRisk = leftMs !== undefined && history?.warning !== undefined;
    return {
      slot_name: name,
      plugin,
      slot_type: 'logical',
      datoid: database,
      temporary: isTemporary,
      active: pid !== undefined,
      active_pid: pid,
      // Debezium requires it to be below the position that it has acknowledged.
      restart_lsn: loss === undefined ? lsnOf(confirmedBy(confirmed), 0) - LSN_BIAS : null,
      confirmed_flush_lsn: confirmed - LSN_BIAS,
      wal_status: loss === undefined ? (isAtRisk ? 'unreserved' : 'reserved') : 'lost',
      safe_wal_size: leftMs === undefined ? null : lsnOf((leftMs * TICKS_PER_MS) as Timestamp, 0),
      two_phase: false,
    };
  });
}

export async function slotStatisticsRows(ctx: ViewContext): Promise<Iterable<SystemRow>> {
  return (await allSlots(ctx)).map(({ name, sentTxns, sentBytes }) => ({
    slot_name: name,
    total_txns: BigInt(sentTxns),
    total_bytes: BigInt(sentBytes),
  }));
}

export async function senderRows(
  ctx: PrivilegeContext & ViewContext,
  here: ActiveSlots,
): Promise<Iterable<SystemRow>> {
  const isVisible = sessionVisibility(ctx.roles, ctx.settings.config.user)(READ_ALL_STATS);
  return (await activeSlots(ctx, here)).flatMap(({ pid, sender }): SystemRow[] => {
    if (sender === undefined) return [];
    if (!isVisible) return [{ pid }];
    const row: Record<string, SystemRow[string]> = {
      pid,
      state: sender.state,
      sent_lsn: BigInt(sender.sent) - LSN_BIAS,
      sync_priority: 0,
      sync_state: 'async',
      reply_time: sender.replyMs === undefined ? null : microsOf(sender.replyMs),
    };
    for (const [stage, { lsn, lagMs }] of Object.entries(sender.stages)) {
      row[`${stage}_lsn`] = BigInt(lsn) - LSN_BIAS;
      row[`${stage}_lag`] = { months: 0, days: 0, micros: BigInt(Math.round(lagMs * 1000)) };
    }
    return [row];
  });
}
