/**
 * Measures the space on a directory's file system. On Linux, `bsize` is only the preferred size of a transfer. With
 * virtiofs, through which containers on a Mac mount its folders, that is 256 times the unit of the block counts. The
 * unit is `frsize`.
 *
 * A lack of inodes or quota counts as a lack of space. statfs does not show the quota of a user or a group, so a running
 * node tests it with a write that may fail. A failed write of the log or the storage engine would end the node (LOG-2).
 */
import fs from 'node:fs';
import os from 'node:os';
import { performance } from 'node:perf_hooks';
import { platform } from '../platform.ts';
import { lastKnown } from '../shortage.ts';

const MIB = 2 ** 20;
/** With fewer free inodes than this, each counts as the smallest file that a node writes in bulk. */
const FEW_INODES = 1024;
const INODE_BYTES = MIB;
/** Linux's flag for a file without a name, which Node.js does not export. */
const O_TMPFILE = 0o20000000;
const PROBE_EVERY_MS = 2000;
const PROBE_BYTES = 64 << 10;
/** After a refusal, a probe must write this much, so that the node has room to catch up. */
const RECOVERY_BYTES = 64 * MIB;
/** With less free space than this, statfs explains a failed write, and a probe would take the last bytes. */
const PROBED_BYTES_MIN = 16 * MIB;

export interface FileSystemSpace {
  /** The space available to users other than root. */
  readonly freeBytes: number;
  readonly sizeBytes: number;
  /** Set if the file system has more free blocks than `freeBytes`. */
  readonly limitedBy?: 'inodes' | 'quota';
}

export function diskSpaceOf(dir: string): FileSystemSpace {
  return spaceIn(fs.statfsSync(dir));
}

/** Like `diskSpaceOf`, for a file system that may hang. */
export async function readDiskSpace(dir: string): Promise<FileSystemSpace> {
  return spaceIn(await fs.promises.statfs(dir));
}

/** Returns a function like `diskSpaceOf` that also notices a quota. A call starts a probe if one is due. */
export function watchDiskSpace(dir: string): () => FileSystemSpace {
  const measure = lastKnown(() => diskSpaceOf(dir));
  let isRefused = false;
  let dueMs = platform().hasUnnamedFiles ? 0 : Infinity;
  return () => {
    const space = measure();
    if (space.freeBytes < PROBED_BYTES_MIN) {
      isRefused = false;
    } else if (performance.now() >= dueMs) {
      dueMs = Infinity;
      const bytes = isRefused ? Math.min(RECOVERY_BYTES, space.freeBytes / 4) : PROBE_BYTES;
      void probe(dir, bytes)
        .then(
          () => (isRefused = false),
          (error: unknown) => (isRefused ||= isOutOfSpace(error)),
        )
        .then(() => (dueMs = performance.now() + PROBE_EVERY_MS));
    }
    return isRefused ? { freeBytes: 0, sizeBytes: space.sizeBytes, limitedBy: 'quota' } : space;
  };
}

export function isOutOfSpace(error: unknown): boolean {
  const { code, errno } = (error ?? {}) as Partial<NodeJS.ErrnoException>;
  // Node.js has no name for EDQUOT.
  return code === 'ENOSPC' || code === 'EDQUOT' || errno === -os.constants.errno.EDQUOT;
}

/** The file has no name and is never synced, so its data does not reach the disk, and a crash leaves nothing behind. */
async function probe(dir: string, bytes: number): Promise<void> {
  const { O_DIRECTORY, O_WRONLY } = fs.constants;
  const file = await fs.promises.open(dir, O_TMPFILE | O_DIRECTORY | O_WRONLY, 0o600);
  try {
    const zeros = Buffer.alloc(PROBE_BYTES);
    for (let written = 0; written < bytes; written += zeros.length) await file.appendFile(zeros);
  } finally {
    await file.close();
  }
}

function spaceIn(counts: fs.StatsFs): FileSystemSpace {
  const unit = platform().countsFragments ? counts.frsize : counts.bsize;
  const freeBytes = counts.bavail * unit;
  const sizeBytes = counts.blocks * unit;
  // A file system without a limit on inodes reports none at all.
  const hasFewInodes = counts.files > 0 && counts.ffree >= 0 && counts.ffree < FEW_INODES;
  const inodeBytes = hasFewInodes ? counts.ffree * INODE_BYTES : Infinity;
  return inodeBytes < freeBytes
    ? { freeBytes: inodeBytes, sizeBytes, limitedBy: 'inodes' }
    : { freeBytes, sizeBytes };
}
