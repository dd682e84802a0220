/**
 * Opens a node's durable state at startup: the MVCC store, the Raft log, the member record, and the timestamp from
 * which its clock resumes.
 */
import type { RangeId } from '../../../base/ids.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_ZERO, maxTimestamp } from '../../../base/timestamp.ts';
import { segmentBytesOn } from '../../../cluster/space/disk-shares.ts';
import type { GroupLog } from '../../../cluster/store/raft-group.ts';
import { checkpointedIndexes } from '../../../cluster/store/checkpoints.ts';
import { CheckedEngine } from '../../../storage/engine/checked-engine.ts';
import type { StoredFormat } from '../../../storage/engine/state-mark.ts';
import { isRowDataKey } from '../../../storage/mvcc/mvcc-key.ts';
import { MvccStore } from '../../../storage/mvcc/mvcc-store.ts';
import { RaftLogStore } from '../../../storage/raftlog/raft-log-store.ts';
import { segmentNumber } from '../../../storage/raftlog/segment.ts';
import type { NodeConfig } from './config.ts';
import { RAFT_BATCH_MAX } from './config.ts';
import type { MemberRecord } from './member-record.ts';
import { mayPredateChecksums, openRecord } from './member-record.ts';
import type { NodePorts } from './node-ports.ts';

export interface DurableState {
  readonly mvcc: MvccStore;
  readonly engine: Pick<CheckedEngine, 'watchCalls'>;
  readonly log: RaftLogStore;
  readonly floor: Timestamp;
  readonly recovered: Map<RangeId, GroupLog>;
  readonly record: MemberRecord;
  readonly format: StoredFormat;
}

/** A checkpoint starts at a random fill level within this last fraction of the memtable's capacity. */
const CHECKPOINT_JITTER = 0.4;

export async function openDurableState(
  { settings }: NodeConfig,
  ports: NodePorts,
  onCheckpointNeeded: () => void,
): Promise<DurableState> {
  const { env, disk } = ports;
  const opened: { mvcc?: MvccStore } = {};
  const engine = new CheckedEngine(ports.engine, {
    disk,
    onDamage: ports.onFatal,
    // A corrupt row found during startup is not fatal. The next read of the row finds it again, when the replicas exist
    // and can repair it.
    scheduleRepair: (key) =>
      settings.selfRepair && (opened.mvcc?.canRepair(key) ?? isRowDataKey(key)),
  });
  await engine.open();
  const hasLog = (await disk.list()).some((name) => segmentNumber(name) !== undefined);
  if (await mayPredateChecksums(disk, hasLog)) {
    await engine.sealFormat1Values(() =>
      env.log.info({}, 'storage: reading all entries once, to add checksums to those of format 1'),
    );
  }
  const mvcc = await MvccStore.open(env.scheduler, engine, {
    tableBytesMax: settings.memoryTableBytes,
    headCacheBytes: settings.headCacheBytes,
    pageBytes: settings.pageBytes,
    spreadMs: settings.checkpointSpreadMs,
    nextFill: () => 1 - CHECKPOINT_JITTER * env.random.next(),
    onCheckpointNeeded,
  });
  opened.mvcc = mvcc;
  const checkpointed = await checkpointedIndexes(mvcc);
  const record = await openRecord(disk, env.random, {
    hasLog,
    hasState: checkpointed.size > 0,
    admittedBy: ports.admission?.founders,
  });
  const log = await RaftLogStore.open(
    disk,
    {
      isGroupCommit: settings.groupCommit,
      syncEntriesMax: settings.raftBatch < RAFT_BATCH_MAX ? settings.raftBatch : Infinity,
      segmentBytes: settings.logSegmentBytes,
      segmentBytesMax: () => segmentBytesOn(ports.usage().disk),
    },
    env,
    checkpointed,
  );
  // CLOCK-1: timestamps in stored versions and log entries were acknowledged too, so the clock must not resume below
  // them.
  const known = maxTimestamp(log.clockCeiling, mvcc.highestTs());
  const floor = isBroken('CLOCK-1') ? TS_ZERO : known;
  return {
    mvcc,
    engine,
    log: log.store,
    floor,
    recovered: log.ranges,
    record,
    format: engine.format,
  };
}
