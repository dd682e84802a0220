/**
 * `quorate rebuild`: moves the data of a stopped node to a backup directory, so that the node is rebuilt from the other
 * members (ADR 0018). A supervisor running on the parent directory restarts the node automatically.
 */
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { QuorateError } from '../../../base/errors.ts';
import { nodeRandom } from '../../../base/env/node/node-random.ts';
import { NodeDisk } from '../../../base/env/node/disk/node-disk.ts';
import { ConfigError } from '../../node/config.ts';
import { openRecord } from '../../node/member-record.ts';
import { membersOf } from '../../node/members.ts';
import { lockDirectory } from '../directory/directory-lock.ts';
import { readConfig } from '../directory/node-file.ts';

/** The Raft log is moved first. After a crash in between, state without a log is recognized as incomplete. */
const DATA = ['raft', 'state'];
const BACKUP_PREFIX = 'before-rebuild';
const REBUILT = 'rebuilt';
/** Error codes that indicate corrupted data. */
const DAMAGE: readonly unknown[] = ['log_corrupt', 'engine_corrupt', 'disk_damaged'];

export async function runRebuild(dataDir: string): Promise<number> {
  const dir = path.resolve(dataDir);
  const config = readConfig(dir);
  if (config === undefined) throw new ConfigError(`${dir} is not the data directory of a node`);
  if (membersOf(config).length === 1) {
    throw new ConfigError(
      `cannot rebuild ${dir}: it is the only node of its cluster, so there is no other copy of its data`,
    );
  }
  const lock = await lockDirectory(dir);
  if (lock === undefined) throw new ConfigError(`a process is running on ${dir}: stop it first`);
  const aside = await moveDataToBackup(dir, BACKUP_PREFIX);
  await lock.release();
  fs.writeFileSync(path.join(dir, REBUILT), '');
  process.stdout.write(
    `quorate: the node will be rebuilt from the other members at its next start; its old data is in ${aside} ` +
      'and can be deleted once the node is ready\n',
  );
  return 0;
}

/** Moves the data of a closed node into a new directory `name-N`, and returns that directory's path. */
export async function moveDataToBackup(dir: string, name: string): Promise<string> {
  const aside = unused(path.join(dir, name));
  fs.mkdirSync(aside);
  for (const part of DATA) {
    const from = path.join(dir, part);
    if (fs.existsSync(from)) fs.renameSync(from, path.join(aside, part));
  }
  // Mark the directory as rebuilding instead of blank. Otherwise several nodes rebuilt at once could bootstrap a new
  // cluster.
  await openRecord(new NodeDisk(path.join(dir, 'raft')), nodeRandom, {
    hasLog: false,
    hasState: true,
  });
  return aside;
}

/** Renames a directory of moved data so that it is never deleted automatically. */
export function keepBackup(aside: string): void {
  fs.renameSync(aside, unused(path.join(path.dirname(aside), BACKUP_PREFIX)));
}

function unused(name: string): string {
  for (let i = 1; ; i++) if (!fs.existsSync(`${name}-${i}`)) return `${name}-${i}`;
}

export function rebuildCommand(dir: string): string {
  return `quorate rebuild --data ${dir}`;
}

export function rebuildAdvice(dir: string): string {
  return `run "${rebuildCommand(dir)}" to rebuild the node from the other members`;
}

export function hasData(dir: string): boolean {
  return fs.existsSync(path.join(dir, 'raft'));
}

/** Returns true if `rebuild` has run on the directory since the last call, and clears the marker. */
export function takeRebuilt(dir: string): boolean {
  const file = path.join(dir, REBUILT);
  if (!fs.existsSync(file)) return false;
  fs.rmSync(file);
  return true;
}

/**
 * Describes the damage if `error`, thrown while opening a node's directory, indicates corrupted data. Otherwise returns
 * undefined.
 */
export function damageIn(error: unknown): string | undefined {
  // An unexpected error while decoding most likely means that the data is not what was written.
  if (!(error instanceof QuorateError)) return `cannot read the node's data: ${String(error)}`;
  return DAMAGE.includes(error.code) ? error.message : undefined;
}
