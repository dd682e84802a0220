/**
 * Measures the space on a directory's file system. On Linux, `bsize` is only the preferred size of a transfer. With
 * virtiofs, through which containers on a Mac mount its folders, that is 256 times the unit of the block counts. The
 * unit is `frsize`.
 */
import fs from 'node:fs';
import { platform } from '../platform.ts';

export interface FileSystemSpace {
  /** The space available to users other than root. */
  readonly freeBytes: number;
  readonly sizeBytes: number;
}

export function diskSpaceOf(dir: string): FileSystemSpace {
  return spaceIn(fs.statfsSync(dir));
}

/** Like `diskSpaceOf`, for a file system that may hang. */
export async function readDiskSpace(dir: string): Promise<FileSystemSpace> {
  return spaceIn(await fs.promises.statfs(dir));
}

function spaceIn(counts: fs.StatsFs): FileSystemSpace {
  const unit = platform().countsFragments ? counts.frsize : counts.bsize;
  return { freeBytes: counts.bavail * unit, sizeBytes: counts.blocks * unit };
}
