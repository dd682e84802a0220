/** Scratch files in memory. */
import { ByteWriter } from '../base/bytes.ts';
import type { ScratchFile, ScratchFiles } from '../base/scratch.ts';

export class MemoryScratch implements ScratchFiles {
  openCount = 0;
  bytes = 0;

  open(): ScratchFile {
    this.openCount++;
    const content = new ByteWriter();
    let isOpen = true;
    return {
      append: (bytes) => {
        this.bytes += bytes.length;
        content.raw(bytes);
      },
      read: (offset, length) => Promise.resolve(content.view().subarray(offset, offset + length)),
      readSync: (offset, length) =>
        new Uint8Array(content.view().subarray(offset, offset + length)),
      close: () => {
        if (isOpen) this.openCount--;
        isOpen = false;
      },
    };
  }

  whenWritten(): undefined {
    return undefined;
  }
}
