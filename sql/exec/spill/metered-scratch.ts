/** Wraps scratch files so that the number of files and the bytes read and written are recorded in a `Meter`. */
import type { ScratchFile, ScratchFiles } from '../../../base/scratch.ts';
import type { Meter } from '../../../base/meter.ts';

export function meteredScratch(scratch: ScratchFiles, meter: Meter): ScratchFiles {
  return {
    open: () => meteredFile(scratch.open(), meter),
    whenWritten: () => scratch.whenWritten(),
  };
}

function meteredFile(file: ScratchFile, meter: Meter): ScratchFile {
  for (const usage of meter.charged) usage.scratchFiles++;
  const read = (length: number): number => {
    for (const usage of meter.charged) usage.scratchReadBytes += length;
    return length;
  };
  return {
    append: (bytes) => {
      for (const usage of meter.charged) usage.scratchWrittenBytes += bytes.length;
      file.append(bytes);
    },
    read: (offset, length) => file.read(offset, read(length)),
    readSync: (offset, length) => file.readSync(offset, read(length)),
    close: () => file.close(),
  };
}
