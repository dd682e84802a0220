/**
 * Detects duplicate frames from one peer with a sliding window, so that each call is handled at most once. TCP never
 * duplicates a frame, but the simulated network does.
 *
 * The sender numbers its frames, and picks a random epoch when its process starts. Epochs cannot be ordered, because a
 * frame of a dead process may arrive after frames of its successor. Each epoch therefore has its own window.
 *
 * Memory is bounded. A frame that is `WINDOW` or more behind the newest of its epoch counts as a duplicate, and only
 * the `EPOCHS` most recently discovered epochs are kept.
 */
import { reached } from '../../base/sim-hooks/probe.ts';
import { threshold } from '../../base/thresholds.ts';

const WINDOW = threshold('frame-window.WINDOW', 1024, 16);
const EPOCHS = threshold('frame-window.EPOCHS', 8, 2);

interface Epoch {
  readonly epoch: number;
  newest: number;
  /** Ring buffer of the sequence numbers seen, indexed by `seq % WINDOW`. */
  readonly seen: Float64Array;
}

export class FrameWindow {
  readonly #epochs: Epoch[] = [];
  #last: Epoch | undefined;

  /** Records a frame and returns true if it is not a duplicate. `seq` starts at 1. */
  takeNew(epoch: number, seq: number): boolean {
    const of = this.#last?.epoch === epoch ? this.#last : this.#switchTo(epoch);
    if (seq <= of.newest - WINDOW.value || of.seen[seq % WINDOW.value] === seq) return false;
    of.seen[seq % WINDOW.value] = seq;
    if (seq > of.newest) of.newest = seq;
    return true;
  }

  /** Returns whether the frame that was recorded last had been overtaken by a later one. */
  isOvertaken(seq: number): boolean {
    return seq < (this.#last?.newest ?? 0);
  }

  #switchTo(epoch: number): Epoch {
    const of = this.#epochs.find((known) => known.epoch === epoch) ?? this.#begin(epoch);
    if (of !== this.#epochs.at(-1))
      reached('transport: frames from two incarnations of a peer were interleaved');
    return (this.#last = of);
  }

  #begin(epoch: number): Epoch {
    const begun = { epoch, newest: 0, seen: new Float64Array(WINDOW.value) };
    if (this.#epochs.push(begun) > EPOCHS.value) this.#epochs.shift();
    return begun;
  }
}
