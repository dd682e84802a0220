/**
 * What a member knows of itself, durably, beside its log: whether it may take part in decisions (ADR 0018). The record
 * is there before anything else is, and goes with the log: a directory without both is blank, whoever it belonged to.
 */
import type { Disk } from '../env/disk.ts';
import { DiskError } from '../env/disk.ts';
import type { Random } from '../env/env.ts';
import { decodeCheckedJson, encodeCheckedJson } from './checked-json.ts';
import { ConfigError } from './config.ts';

/**
 *   blank       has nothing, and does not know whether it ever had
 *   founder     has nothing; as far as it knows, no majority has: will take part once a majority are founders
 *   rebuilding  others have data, and this member has lost its own, or some: follows them, and has no say
 *   member      takes part
 */
export type MemberState = 'blank' | 'founder' | 'rebuilding' | 'member';

export interface MemberRecord {
  readonly format: 1;
  readonly state: MemberState;
  /** Drawn when the directory was begun. */
  readonly directory: string;
  /** The directories in which the cluster was founded, by member: of a majority. None: before there were records. */
  readonly founders: Readonly<Record<string, string>>;
  /** This start of the process: each has a higher number than all before it, and a name of its own. */
  readonly life: Life;
  /** By member: the newest life in which it was seen taking part. */
  readonly seen: Readonly<Record<string, Life>>;
  /** By member, where others have said that they are: so that it is known of those that are down. Missing: nowhere. */
  readonly localities?: Readonly<Record<string, string>> | undefined;
}

export interface Life {
  readonly number: number;
  readonly name: string;
}

/** Whether a member that has been seen in the one life and is in the other has an older directory than it had. */
export function isLater(seen: Life, own: Life): boolean {
  return seen.number > own.number || (seen.number === own.number && seen.name !== own.name);
}

const FILE = 'member.json';
const NAME_BYTES = 8;

export interface Found {
  /** What else there was in the directory. */
  readonly hasLog: boolean;
  readonly hasState: boolean;
  /** Of the cluster that has just admitted this process under a new id: so it cannot have lost anything. */
  readonly admittedBy?: MemberRecord['founders'] | undefined;
}

export async function openRecord(
  disk: Disk,
  random: Random,
  { hasLog, hasState, admittedBy }: Found,
): Promise<MemberRecord> {
  const bytes = await disk.readAll(FILE);
  const nextName = (): string => Buffer.from(random.bytes(NAME_BYTES)).toString('hex');
  // Data without a record is older than records are; a state without its log has lost votes and entries.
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

export function writeRecord(disk: Disk, record: MemberRecord): Promise<void> {
  return disk.replace(FILE, Buffer.from(encodeCheckedJson(record)));
}

function decode(text: string): MemberRecord {
  const record = decodeCheckedJson(text) as MemberRecord | undefined;
  if (record === undefined) {
    throw new DiskError('disk_damaged', `${FILE} is damaged: its checksum is another`);
  }
  if ((record.format as number) === 1) return record;
  throw new ConfigError(
    `${FILE} was written by a newer version (format ${String(record.format)}; this one knows 1): start that one`,
  );
}
