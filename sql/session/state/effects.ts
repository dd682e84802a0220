/** Counts the effects of a session's statements that cannot be undone, so that no rerun repeats one (TXN-25). */

export interface EffectCounts {
  /** The number of effects that prevent the restart of a statement. */
  readonly restart: number;
  /** The number of effects that prevent an automatic retry. */
  readonly retry: number;
}

interface Recorder {
  forbidReplay(reason: string): void;
}

export class Effects {
  readonly #recorder: Recorder;
  #counts: EffectCounts = { restart: 0, retry: 0 };
  /** True if a retry unit covers the running statement, and no effect has prevented its retry so far. */
  allowsRetry = true;

  constructor(recorder: Recorder) {
    this.#recorder = recorder;
  }

  /**
   * Must be called before an effect that a rollback does not undo, such as a commit or `setval()`. During a replay it
   * throws, so that the effect does not happen. `reason` is a phrase such as `it called setval()`.
   */
  noteLasting(reason: string): void {
    this.#recorder.forbidReplay(reason);
    this.#add(1, 1);
  }

  /** Like `noteLasting`, for an effect that the restart of its statement undoes, or can repeat without harm. */
  noteRestartable(reason: string): void {
    this.#recorder.forbidReplay(reason);
    this.#add(0, 1);
  }

  /**
   * Called for a notice or a changed setting that is reported to the client. A retry or a replay withdraws the
   * message. A restart cannot do that, and it would forget the reads that the message came from.
   */
  noteMessage(): void {
    this.#add(1, 0);
  }

  #add(restart: number, retry: number): void {
    if (retry > 0) this.allowsRetry = false;
    this.#counts = { restart: this.#counts.restart + restart, retry: this.#counts.retry + retry };
  }

  mark(): EffectCounts {
    return this.#counts;
  }

  canRewind(mark: EffectCounts, rerun: keyof EffectCounts): boolean {
    return mark[rerun] === this.#counts[rerun];
  }

  rewind(): void {
    // The counts only grow, because the effects remain.
  }
}
