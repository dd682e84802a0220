/** A range for as long as this node leads it in one term: what moves and merges do with it, step by step. */
import type { Env } from '../../src/env/env.ts';
import type { LeaderState } from '../leader/leader-state.ts';
import type { RangeDescriptor } from '../protocol/range-descriptor.ts';
import { isNewer, isSettled } from '../protocol/range-descriptor.ts';
import type { Command } from '../replica/command.ts';
import { isMerging } from '../replica/merge-marks.ts';
import type { RaftGroup } from '../store/raft-group.ts';

const LOOK_MS = 5;
const LOOK_MAX_MS = 100;

export class LedRange {
  readonly group: RaftGroup;
  readonly leader: LeaderState;
  readonly #env: Env;

  /** Undefined: this node does not lead it, not yet, or gives it up. */
  static of(group: RaftGroup | undefined): LedRange | undefined {
    const leader = group?.replica.leaderState;
    if (group === undefined || leader?.hasAppliedNoop !== true) return undefined;
    return leader.isHandingOver ? undefined : new LedRange(group, leader);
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
    return this.leader.isClosed || this.leader.isHandingOver;
  }

  /** Why nothing can be begun with the range that is `expected`; undefined: it can. */
  obstacle(expected: RangeDescriptor): string | undefined {
    const { leader, descriptor } = this;
    if (isNewer(descriptor, expected) || isNewer(expected, descriptor))
      return 'it has changed meanwhile';
    const isBusy = leader.change !== undefined || leader.isSplitting || !leader.isServing;
    if (isBusy || !isSettled(descriptor) || isMerging(this.group.state.merges)) {
      return 'another change of it is under way';
    }
    return undefined;
  }

  /** Proposes in this step; true when it is applied. */
  propose(command: Command): Promise<boolean> {
    if (this.isOver) return Promise.resolve(false);
    return this.group.replica.proposeAndWait(this.leader, command);
  }

  /** False: the time is over first, or the term. What holds may hold no more when the caller goes on. */
  async until(holds: () => boolean, maxMs: number): Promise<boolean> {
    const { clock, scheduler } = this.#env;
    const deadlineMs = clock.monotonicMs() + maxMs;
    for (let pauseMs = LOOK_MS; !this.isOver; pauseMs = Math.min(LOOK_MAX_MS, pauseMs * 2)) {
      if (holds()) return true;
      if (clock.monotonicMs() > deadlineMs) break;
      await scheduler.sleep(pauseMs);
    }
    return false;
  }
}
