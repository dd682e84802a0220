/**
 * A handle on a range that this node leads, valid for one term. Replica moves and merges use it to propose their
 * entries and to wait between steps.
 */
import type { Env } from '../../base/env/env.ts';
import type { LeaderState } from '../leader/leader-state.ts';
import type { RangeDescriptor } from '../protocol/range-descriptor.ts';
import { isNewer, isSettled } from '../protocol/range-descriptor.ts';
import type { Command } from '../replica/command.ts';
import { isMerging } from '../replica/merge-marks.ts';
import type { RaftGroup } from '../store/raft-group.ts';

const POLL_MS = 5;
const POLL_MAX_MS = 100;

export class LedRange {
  readonly group: RaftGroup;
  readonly leader: LeaderState;
  readonly #env: Env;

  /**
   * Returns undefined if this node does not lead the range, has not yet applied its term's no-op entry, or is
   * transferring leadership.
   */
  static of(group: RaftGroup | undefined): LedRange | undefined {
    const leader = group?.replica.leaderState;
    if (group === undefined || leader?.hasAppliedNoop !== true) return undefined;
    return leader.isTransferring ? undefined : new LedRange(group, leader);
  }

  private constructor(group: RaftGroup, leader: LeaderState) {
    this.group = group;
    this.leader = leader;
    this.#env = group.replica.host.env;
  }

  get descriptor(): RangeDescriptor {
    return this.group.state.descriptor;
  }

  get isOver(): boolean {
    return this.leader.isClosed || this.leader.isTransferring;
  }

  /**
   * Returns the reason why no move or merge can start, or undefined if one can. `expected` is the descriptor that the
   * change was planned with.
   */
  obstacle(expected: RangeDescriptor): string | undefined {
    const { leader, descriptor } = this;
    if (isNewer(descriptor, expected) || isNewer(expected, descriptor))
      return 'the range changed after the step was planned';
    const isBusy = leader.change !== undefined || leader.isSplitting || !leader.isServing;
    if (isBusy || !isSettled(descriptor) || isMerging(this.group.state.merges)) {
      return 'another change of the range is in progress';
    }
    return undefined;
  }

  /**
   * Proposes the command synchronously. Resolves to true once it is applied, or to false if the proposal fails or the
   * term ends first.
   */
  propose(command: Command): Promise<boolean> {
    if (this.isOver) return Promise.resolve(false);
    return this.group.replica.proposeAndWait(this.leader, command);
  }

  /**
   * Polls until `holds` returns true. Returns false if `maxMs` passes or leadership ends first. The condition may be
   * false again by the time the caller resumes.
   */
  async until(holds: () => boolean, maxMs: number): Promise<boolean> {
    const { responsive, scheduler } = this.#env;
    const deadlineMs = responsive.nowMs() + maxMs;
    for (let pauseMs = POLL_MS; !this.isOver; pauseMs = Math.min(POLL_MAX_MS, pauseMs * 2)) {
      if (holds()) return true;
      if (responsive.nowMs() > deadlineMs) break;
      await scheduler.sleep(pauseMs);
    }
    return false;
  }
}
