/**
 * A node's durable record of its own status, stored next to the Raft log. It determines whether the node may vote (ADR
 * 0018). The record is written before any other data and belongs together with the log. A directory that has neither is
 * blank, whichever node used it before.
 */
import type { Disk } from '../../../base/env/disk.ts';
import { DiskError } from '../../../base/env/disk.ts';
import type { Random } from '../../../base/env/env.ts';
import { decodeCheckedJson, encodeCheckedJson } from './checked-json.ts';
import { ConfigError } from './config.ts';
import type { SavedWitness } from '../../../cluster/gateway/locks/witness-storage.ts';
import type { Incarnation, MemberState } from '../../../cluster/protocol/bodies/members.ts';

export interface MemberRecord {
  readonly format: 1;
  readonly state: MemberState;
  /** Random id of this data directory, chosen when the directory was initialized. */
  readonly directory: string;
  /**
   * Directory ids of the nodes that bootstrapped the cluster, by node id. Empty for clusters that predate member
   * records.
   */
  readonly founders: Readonly<Record<string, string>>;
  /** The current incarnation. Each start of the process gets a higher number and a random name. */
  readonly life: Incarnation;
  /** For each node id, the latest incarnation in which that node was seen as a voting member. */
  readonly seen: Readonly<Record<string, Incarnation>>;
  /**
   * Last reported locality of each other member, by node id. It is saved so that it is known while that member is down.
   */
  readonly localities?: Readonly<Record<string, string>> | undefined;
  /** The highest cluster version that this node has known. */
  readonly clusterVersion?: number;
  /** What this node knew of advisory locks at a clean stop, and the incarnation number of the start after that stop. */
  readonly witness?: { readonly forLife: number; readonly memory: SavedWitness };
}

/**
 * Checks whether incarnation `seen` is later than `own`, or diverges from it. If so, the member now running as `own`
 * has started from an outdated copy of its directory.
 */
export function isLaterIncarnation(seen: Incarnation, own: Incarnation): boolean {
  return seen.number > own.number || (seen.number === own.number && seen.name !== own.name);
}

const FILE = 'member.json';
const NAME_BYTES = 8;

export interface DirectoryContents {
  /** Whether the directory contains a Raft log, and whether it contains checkpointed state. */
  readonly hasLog: boolean;
  readonly hasState: boolean;
  /**
   * The `founders` of the cluster that has just admitted this node under a new id. Such a node cannot have lost any
   * data.
   */
  readonly admittedBy?: MemberRecord['founders'] | undefined;
}

export async function openRecord(
  disk: Disk,
  random: Random,
  { hasLog, hasState, admittedBy }: DirectoryContents,
): Promise<MemberRecord> {
  const bytes = await disk.readAll(FILE);
  const nextName = (): string => Buffer.from(random.bytes(NAME_BYTES)).toString('hex');
  // A directory with a log but no record predates member records. One with state but no log has lost votes and entries.
  const founders = admittedBy ?? {};
  const state = hasLog || admittedBy !== undefined ? 'member' : hasState ? 'rebuilding' : 'blank';
  const first = { number: 0, name: '' };
  const before: MemberRecord =
    bytes === undefined
      ? { format: 1, state, directory: nextName(), founders, life: first, seen: {} }
      : decode(bytes.toString('utf8'));
  const life = { number: before.life.number + 1, name: nextName() };
  const record = { ...before, life };
  await writeRecord(disk, record);
  return record;
}

/**
 * Returns whether the directory may have been written in format 1, whose values have no checksums. That format had no
 * member records, so its clusters have no founders. `quorate recover` replaces the founders with its token, which is
 * shorter than a directory id, and leaves the age of the cluster unknown.
 */
export async function mayPredateChecksums(disk: Disk, hasLog: boolean): Promise<boolean> {
  const bytes = await disk.readAll(FILE);
  if (bytes === undefined) return hasLog;
  const { state, founders } = decode(bytes.toString('utf8'));
  if (state === 'blank' || state === 'founder') return false;
  return !Object.values(founders).some((id) => id.length === 2 * NAME_BYTES);
}

export function writeRecord(disk: Disk, record: MemberRecord): Promise<void> {
  return disk.replace(FILE, Buffer.from(encodeCheckedJson(record)));
}

function decode(text: string): MemberRecord {
  const record = decodeCheckedJson(text) as MemberRecord | undefined;
  if (record === undefined) {
    throw new DiskError('disk_damaged', `${FILE} is damaged: checksum mismatch`);
  }
  if ((record.format as number) === 1) return record;
  throw new ConfigError(
    `${FILE} was written by a newer version (format ${String(record.format)}; this version supports 1): run the newer version`,
  );
}
