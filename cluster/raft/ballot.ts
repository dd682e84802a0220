/** Tallies the votes of one Raft election or pre-vote round. */
import type { NodeId } from '../../base/ids.ts';
import type { Configuration, VoteResult } from './quorum.ts';
import { isVoter, membersOf, voteResult } from './quorum.ts';

export class Ballot {
  readonly #configuration: Configuration;
  readonly #self: NodeId;
  readonly #votes = new Map<NodeId, boolean>();

  constructor(configuration: Configuration, self: NodeId) {
    this.#configuration = configuration;
    this.#self = self;
  }

  /** Returns the other voters that have not replied yet. */
  unanswered(): NodeId[] {
    return membersOf(this.#configuration).filter(
      (node) => node !== this.#self && isVoter(this.#configuration, node) && !this.#votes.has(node),
    );
  }

  count(from: NodeId, isGranted: boolean): VoteResult {
    this.#votes.set(from, isGranted);
    return voteResult(this.#configuration, this.#votes);
  }
}
