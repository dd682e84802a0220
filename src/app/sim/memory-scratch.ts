/** An in-memory implementation of `ScratchFiles`, for tests and the simulator. */
import { ByteWriter } from '../../../base/bytes.ts';
import type { ScratchFile, ScratchFiles } from '../../../base/scratch.ts';
import type { Delay } from './world.ts';

export class MemoryScratch implements ScratchFiles {
  openCount = 0;
  bytes = 0;
  readonly #beforeRead: Delay;

  constructor(beforeRead: Delay = () => undefined) {
    this.#beforeRead = beforeRead;
  }

  open(): ScratchFile {
    this.openCount++;
    const content = new ByteWriter();
    let isOpen = true;
    return {
      append: (bytes) => {
        this.bytes += bytes.length;
        content.raw(bytes);
      },
      read: (offset, length) => {
        const found = content.view().subarray(offset, offset + length);
        return this.#beforeRead()?.then(() => found) ?? Promise.resolve(found);
      },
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
