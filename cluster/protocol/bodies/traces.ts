/** What a leader observes while it evaluates a request of a traced transaction. */

export type LeaderWait =
  | 'lock wait'
  | 'reservation wait'
  | 'commit wait'
  | 'ceiling wait'
  | 'leader wait'
  | 'clock round'
  | 'recovery';

export interface LeaderEvent {
  readonly name: LeaderWait | 'sync' | 'replicate';
  /** Counted from the request's arrival, because the monotonic clocks of two nodes are unrelated. */
  readonly offsetMs: number;
  readonly durationMs: number;
}

export interface LeaderReport {
  /** The time from the request's arrival until its reply. */
  readonly elapsedMs: number;
  readonly events: readonly LeaderEvent[];
  readonly droppedCount: number;
}

/** Evaluators report to it. It never changes what they do. */
export interface RequestObserver {
  /** Records a wait that lasts until `work` settles. A value that is no promise needed no wait. */
  watch(name: LeaderWait, work: unknown): void;
  /** Called before the request's command is proposed. */
  onProposal(command: object): void;
  /** Called when a majority has synced that command, and the leader has applied it. */
  onApplied(): void;
}
