/** Recognizes damaged data, and moves it to a backup directory so that the node is rebuilt (ADR 0018). */
import fs from 'node:fs';
import path from 'node:path';
import { QuorateError } from '../../../../base/errors.ts';
import { nodeRandom } from '../../../../base/env/node/node-random.ts';
import { NodeDisk } from '../../../../base/env/node/disk/node-disk.ts';
import { openRecord } from '../../node/member-record.ts';
import { renameNow } from '../../../../base/env/node/disk/rename.ts';

/** The Raft log is moved first. After a crash in between, state without a log is recognized as incomplete. */
const DATA = ['raft', 'state'];
export const BACKUP_PREFIX = 'before-rebuild';
/** Error codes that indicate corrupted data. */
const DAMAGE: readonly unknown[] = ['log_corrupt', 'engine_corrupt', 'disk_damaged'];

/** Moves the data of a closed node into a new directory `name-N`, and returns that directory's path. */
export async function moveDataToBackup(dir: string, name: string): Promise<string> {
  const backupDir = unused(path.join(dir, name));
  fs.mkdirSync(backupDir);
  for (const part of DATA) {
    const from = path.join(dir, part);
    if (fs.existsSync(from)) renameNow(from, path.join(backupDir, part));
  }
  // Mark the directory as rebuilding instead of blank. Otherwise several nodes rebuilt at once could bootstrap a new
  // cluster.
  await openRecord(new NodeDisk(path.join(dir, 'raft')), nodeRandom, {
    hasLog: false,
    hasState: true,
  });
  return backupDir;
}

/** Renames a directory of moved data so that it is never deleted automatically. */
export function keepBackup(backupDir: string): void {
  renameNow(backupDir, unused(path.join(path.dirname(backupDir), BACKUP_PREFIX)));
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

/**
 * Describes the damage if `error`, thrown while opening a node's directory, indicates corrupted data. Otherwise returns
 * undefined.
 */
export function damageIn(error: unknown): string | undefined {
  // An unexpected error while decoding most likely means that the data is not what was written.
  if (!(error instanceof QuorateError)) return `cannot read the node's data: ${String(error)}`;
  return DAMAGE.includes(error.code) ? error.message : undefined;
}
