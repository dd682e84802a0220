/** What a leader observes while it evaluates a request of a traced transaction. */
import type { Wait, WaitName } from '../../../base/waits.ts';

/** A wait, or another step that takes time. */
export interface LeaderStep extends Pick<Wait, 'blockers'> {
  readonly name: WaitName | 'clock round' | 'confirmation' | 'recovery';
}

export interface LeaderEvent {
  readonly name: LeaderStep['name'] | 'sync' | 'replicate';
  /** Counted from the request's arrival, because the monotonic clocks of two nodes are unrelated. */
  readonly offsetMs: number;
  readonly durationMs: number;
  /** The blockers when the wait began. A blocker has no process id if it ended before its node was asked. */
  readonly blockers?: readonly Blocker[] | undefined;
}

export interface Blocker {
  readonly node: number;
  processId?: number | undefined;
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
  watch(step: LeaderStep, work: unknown): void;
  /** Called before the request's command is proposed. */
  onProposal(command: object): void;
  /** Called when a majority has synced that command, and the leader has applied it. */
  onApplied(): void;
}
