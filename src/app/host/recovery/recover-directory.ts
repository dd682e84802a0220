/**
 * The work of `quorate recover` in the locked directory of one surviving node. It operates on a copy of `state` whose
 * SSTables are hard links to the originals. At the end the original data is moved, unchanged, to a backup directory.
 * Every step can be repeated after an interruption.
 */
import fs from 'node:fs';
import path from 'node:path';
import { RANGE_ID_KEY } from '../../../../cluster/gateway/routing/range-ids.ts';
import {
  MEMBERSHIP_KEY,
  decodeMembership,
  bootstrapMembership,
} from '../../../../cluster/membership/membership-record.ts';
import type { RecoveryPlan, Survey } from '../../../../cluster/recover/plan.ts';
import { replayAll } from '../../../../cluster/recover/replay.ts';
import type { IdCounter, Survivor } from '../../../../cluster/recover/rewrite.ts';
import { rewrite } from '../../../../cluster/recover/rewrite.ts';
import { rangesIn } from '../../../../cluster/store/local-blobs.ts';
import {
  FIRST_OBJECT_ID,
  GROUP_COUNTER_KEY,
  ID_COUNTER_KEY,
  isDescriptorKey,
} from '../../../../sql/catalog/store/catalog-keys.ts';
import { decodeDescriptor } from '../../../../sql/catalog/store/descriptor-codec.ts';
import { CheckedEngine } from '../../../../storage/engine/checked-engine.ts';
import { LEVEL_ENGINE_DEFAULTS, LevelEngine } from '../../../../storage/engine/level-engine.ts';
import type { Mvcc } from '../../../../storage/mvcc/mvcc.ts';
import { MvccStore } from '../../../../storage/mvcc/mvcc-store.ts';
import { RaftLogStore } from '../../../../storage/raftlog/raft-log-store.ts';
import { recoverLog } from '../../../../storage/raftlog/recovery.ts';
import { Counters } from '../../../../base/counters.ts';
import { nodeId } from '../../../../base/ids.ts';
import type { Key } from '../../../../base/span.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { TS_MAX, maxTimestamp } from '../../../../base/timestamp.ts';
import { nodeClock } from '../../../../base/env/node/node-clock.ts';
import { syncDirectoryNow } from '../../../../base/env/node/disk/directory-sync.ts';
import { NodeDisk } from '../../../../base/env/node/disk/node-disk.ts';
import { nodeRandom } from '../../../../base/env/node/node-random.ts';
import { nodeScheduler } from '../../../../base/env/node/node-scheduler.ts';
import { pinoLogger } from '../../../../base/env/node/pino-logger.ts';
import { CATALOG_SPAN, RECOVERY_KEY } from '../../../../base/kv/keyspace.ts';
import type { MemberRecord } from '../../node/member-record.ts';
import { mayPredateChecksums, openRecord, writeRecord } from '../../node/member-record.ts';
import { noteRecovered } from './after-recovery.ts';
import type { NodeDirectory } from '../directory/host-nodes.ts';
import { saveConfig } from '../directory/node-file.ts';
import { keepDamagedData } from './self-repair.ts';
import { storageIdOf } from '../../../../sql/catalog/descriptors.ts';
import { renameNow } from '../../../../base/env/node/disk/rename.ts';
import { FLUSHED_DIR, FlushedState } from '../directory/flushed-state.ts';

export interface NodeSurvey extends Survey {
  readonly clusterId: string;
  /** Table names by table id, from the part of the catalog that this node has. */
  readonly tables: Readonly<Record<string, string>>;
}

interface Copy extends Survivor {
  readonly record: MemberRecord;
  readonly ceiling: Timestamp;
}

const WORK = 'recovering';
/** Recovery advances the object id counter by this much, to skip ids that lost catalog writes may have used. */
const OBJECT_IDS_AHEAD = 1 << 16;
/** Id blocks of partition groups that are skipped, because lost commits may have used them. */
const GROUPS_AHEAD = 4096;

export async function surveyDirectory(survivor: NodeDirectory): Promise<NodeSurvey> {
  const { dir, config } = survivor;
  try {
    return await withCopy(survivor, async ({ node, mvcc, replicas, record, ceiling }) => {
      const known = config.roster ?? bootstrapMembership(config.members);
      const row = mvcc.newest(MEMBERSHIP_KEY)?.value;
      const stored = row === undefined ? known : decodeMembership(row);
      return {
        node,
        clusterId: config.clusterId,
        takesPart: record.state === 'member',
        roster: stored.version > known.version ? stored : known,
        ceiling,
        replicas: replicas.map(({ state, sureGeneration, madeBy }) => {
          const last = { index: state.appliedIndex, term: state.appliedTerm };
          return {
            descriptor: state.descriptor,
            last,
            lastTs: state.maxTs,
            sureGeneration,
            madeBy,
          };
        }),
        tables: await tablesIn(mvcc),
      };
    });
  } finally {
    fs.rmSync(path.join(dir, WORK), { recursive: true, force: true });
  }
}

/** Returns true if this recovery's new data is complete, in which case the old data may already have been moved. */
export function isBuilt(dir: string, token: string): boolean {
  return fs.existsSync(builtIn(dir, token));
}

/**
 * Returns true if this recovery has finished in `dir`. The membership record cannot tell: a survivor that was started
 * too early receives the new record from the other nodes.
 */
export function isRecovered(dir: string, token: string): boolean {
  return fs.existsSync(backupDirIn(dir, token)) && !isBuilt(dir, token);
}

function builtIn(dir: string, token: string): string {
  return path.join(dir, `recovered-${token}`);
}

export function backupDirIn(dir: string, token: string): string {
  return path.join(dir, `before-recovery-${token}`);
}

export async function recoverDirectory(
  survivor: NodeDirectory,
  plan: RecoveryPlan,
  token: string,
): Promise<void> {
  const { dir, config } = survivor;
  const [built, backupDir] = [builtIn(dir, token), backupDirIn(dir, token)];
  if (!isBuilt(dir, token)) {
    await build(survivor, plan, token);
    renameNow(path.join(dir, WORK), built);
  }
  fs.mkdirSync(backupDir, { recursive: true });
  syncDirectoryNow({ directory: dir });
  for (const part of fs.readdirSync(built)) {
    const place = path.join(dir, part);
    if (fs.existsSync(place)) renameNow(place, path.join(backupDir, part));
    renameNow(path.join(built, part), place);
  }
  syncDirectoryNow({ directory: backupDir });
  keepDamagedData(dir);
  if (plan.ranges.some(({ isComplete }) => !isComplete)) noteRecovered(dir);
  saveConfig(dir, { ...config, roster: plan.roster });
  fs.rmdirSync(built);
  syncDirectoryNow({ directory: dir });
}

async function build(survivor: NodeDirectory, plan: RecoveryPlan, token: string): Promise<void> {
  const counters: readonly IdCounter[] = [
    { key: RANGE_ID_KEY, raised: (next = 0) => Math.max(next, plan.nextRangeId) },
    { key: RECOVERY_KEY, raised: () => plan.ts },
    { key: ID_COUNTER_KEY, raised: (last = FIRST_OBJECT_ID) => last + OBJECT_IDS_AHEAD },
    { key: GROUP_COUNTER_KEY, raised: (blocks = 0) => blocks + GROUPS_AHEAD },
  ];
  const record = await withCopy(survivor, async (copy) => {
    await rewrite(copy, plan, counters);
    return copy.record;
  });
  const { dir, config } = survivor;
  const work = path.join(dir, WORK);
  const disk = new NodeDisk(path.join(work, 'raft'));
  // Give the cluster a new bootstrap identity, so that a survivor that has not been recovered yet is rejected and
  // cannot change anything.
  const founders = Object.fromEntries(config.members.map(({ id }) => [id, token]));
  await writeRecord(disk, { ...record, state: 'member', founders, seen: {} });
  const log = pinoLogger(path.join(dir, 'log'), { node: config.nodeId }, new Counters());
  const ports = { clock: nodeClock, scheduler: nodeScheduler, log };
  const { store } = await RaftLogStore.open(
    disk,
    { segmentBytes: config.settings.logSegmentBytes },
    ports,
  );
  await store.append({ ranges: [], clockCeiling: plan.ts });
  await store.close();
  log.warn(
    { token, lost: plan.lost.map(({ id }) => id) },
    'node: recovered from the surviving replicas',
  );
  for (const each of [path.join(work, 'state'), work]) syncDirectoryNow({ directory: each });
}

async function withCopy<T>(
  { dir, config }: NodeDirectory,
  use: (copy: Copy) => Promise<T>,
): Promise<T> {
  const work = copyData(dir);
  const disk = new NodeDisk(path.join(work, 'raft'));
  const stateDir = path.join(work, 'state');
  const flushed = new FlushedState(stateDir, { warn: () => undefined });
  await flushed.prepare();
  const level = new LevelEngine(stateDir, {
    ...LEVEL_ENGINE_DEFAULTS,
    afterSync: () => flushed.afterSync(),
  });
  // Damage needs no handler here, because the read that finds it also throws.
  const engine = new CheckedEngine(level, { disk, onDamage: () => undefined });
  try {
    await engine.open();
    if (await mayPredateChecksums(disk, true)) await engine.sealFormat1Values();
    // A large transaction is applied in parts, and waits for a checkpoint to free memtable space between them.
    const replay = { isOn: true, checkpoints: Promise.resolve() };
    const makeRoom = async (): Promise<void> => {
      await nodeScheduler.sleep(0);
      if (mvcc.needsCheckpoint()) await mvcc.checkpoint(() => []);
    };
    const mvcc = await MvccStore.open(nodeScheduler, engine, {
      tableBytesMax: config.settings.memoryTableBytes,
      onCheckpointNeeded: () => {
        if (replay.isOn) replay.checkpoints = replay.checkpoints.then(makeRoom);
      },
    });
    mvcc.disableCheckpointPacing();
    const local = rangesIn(await mvcc.readLocal());
    const indexes = new Map(local.states.map((state) => [state.rangeId, state.appliedIndex]));
    const log = await recoverLog(new NodeDisk(path.join(dir, 'raft')), indexes);
    for (const { file } of log.segments) await file.close();
    const record = await openRecord(disk, nodeRandom, {
      hasLog: log.segments.length > 0,
      hasState: indexes.size > 0,
    });
    const replicas = await replayAll(mvcc, local, log.ranges);
    replay.isOn = false;
    await replay.checkpoints;
    const ceiling = replicas
      .flatMap(({ state }) => [state.ceiling, state.maxTs])
      .reduce(maxTimestamp, maxTimestamp(log.clockCeiling, mvcc.highestTs()));
    return await use({ node: nodeId(config.nodeId), mvcc, local, replicas, record, ceiling });
  } finally {
    await engine.close();
  }
}

/** Copies the node's data, except for the Raft log segments, into the work directory and returns its path. */
function copyData(dir: string): string {
  const work = path.join(dir, WORK);
  fs.rmSync(work, { recursive: true, force: true });
  for (const part of ['raft', 'state', path.join('state', FLUSHED_DIR)]) {
    fs.mkdirSync(path.join(work, part), { recursive: true });
    const names = fs.existsSync(path.join(dir, part)) ? fs.readdirSync(path.join(dir, part)) : [];
    for (const name of names.filter((each) => each !== FLUSHED_DIR)) {
      const [from, to] = [path.join(dir, part, name), path.join(work, part, name)];
      // LevelDB never modifies an SSTable, so a hard link is as good as a copy.
      if (name.endsWith('.ldb')) fs.linkSync(from, to);
      else if (part !== 'raft' || !/^(log|spare)-/.test(name))
        fs.writeFileSync(to, fs.readFileSync(from), { flush: true });
    }
  }
  return work;
}

async function tablesIn(mvcc: Mvcc): Promise<NodeSurvey['tables']> {
  const tables: Record<string, string> = {};
  for (let start: Key | undefined = CATALOG_SPAN.start; start !== undefined;) {
    const { rows, resume } = await mvcc.scan({ start, end: CATALOG_SPAN.end }, TS_MAX);
    for (const { key, value } of rows) {
      const descriptor = isDescriptorKey(key) ? decodeDescriptor(value) : undefined;
      if (descriptor?.kind === 'table')
        tables[storageIdOf(descriptor)] = `${descriptor.schema}.${descriptor.name}`;
    }
    start = resume;
  }
  return tables;
}
