/**
 * Measures the space on a directory's file system. On Linux, `bsize` is only the preferred size of a transfer. With
 * virtiofs, through which containers on a Mac mount its folders, that is 256 times the unit of the block counts. Only
 * versions of Node.js with libuv 1.52 or newer can report the unit, `frsize`, so the others ask stat(1).
 */
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { platform } from '../platform.ts';

export interface FileSystemSpace {
  /** The space available to users other than root. */
  readonly freeBytes: number;
  readonly sizeBytes: number;
}

type Counts = fs.StatsFs & { readonly frsize?: number };

/** A `bsize` up to this is trusted. */
const USUAL_BLOCK_BYTES = 4096;
const STAT_MAX_MS = 2000;
const DIRECTORIES_MAX = 64;

/** The answers of stat(1), by directory. */
const units = new Map<string, number>();

export function diskSpaceOf(dir: string): FileSystemSpace {
  return spaceIn(fs.statfsSync(dir), dir);
}

/** Like `diskSpaceOf`, for a file system that may hang. */
export async function readDiskSpace(dir: string): Promise<FileSystemSpace> {
  return spaceIn(await fs.promises.statfs(dir), dir);
}

function spaceIn(counts: Counts, dir: string): FileSystemSpace {
  const unit = unitOf(counts, dir);
  return { freeBytes: counts.bavail * unit, sizeBytes: counts.blocks * unit };
}

function unitOf({ bsize, frsize = 0 }: Counts, dir: string): number {
  if (!platform().countsFragments) return bsize;
  if (frsize > 0) return frsize;
  if (bsize <= USUAL_BLOCK_BYTES) return bsize;
  const unit = units.get(dir) ?? (askStat(dir) || bsize);
  if (units.size >= DIRECTORIES_MAX) units.clear();
  units.set(dir, unit);
  return unit;
}

/** Returns 0 if the program is missing or fails. */
function askStat(dir: string): number {
  const options = { encoding: 'utf8', timeout: STAT_MAX_MS } as const;
  const { status, stdout } = spawnSync('stat', ['-f', '-c', '%S', '--', dir], options);
  return status === 0 ? Number(stdout) : 0;
}
