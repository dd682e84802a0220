/**
 * A teaching scenario in which three nodes run Paxos and Raft side by side, with the same two competing values. Both
 * protocols share one network: a link delays, drops or delivers their messages alike.
 */
import { must } from '../../../../base/assert.ts';
import type { StateTable } from '../../console/replay.ts';
import type { PaxosMessage, Proposal } from './paxos.ts';
import { PaxosNode } from './paxos.ts';
import type { Route } from './raft-stage.ts';
import { RaftStage, from, to } from './raft-stage.ts';
import type { Scenario } from './scenario.ts';

const SIZE = 3;
/**
 * The value that each proposer wants, by node id. In Raft the value is the leader's first entry, and entry 1 is the
 * decision.
 */
const PROPOSED_VALUES: Readonly<Record<number, string>> = { 1: 'tea', 3: 'coffee' };

class PaxosAndRaftStage {
  readonly raft = new RaftStage(
    { size: SIZE, firstEntryOf: (id) => PROPOSED_VALUES[id] ?? 'noop' },
    () => this.#boards(),
  );
  readonly #nodes = Array.from({ length: SIZE }, (_, i) => new PaxosNode(i + 1, SIZE));
  #wire: PaxosMessage[] = [];

  proposeByPaxos(id: number): void {
    this.#wire.push(...this.#at(id).propose(must(PROPOSED_VALUES[id])));
  }

  deliver(isChosen: (route: Route) => boolean = () => true): void {
    const arriving = this.#wire.filter((each) => !this.raft.isBroken(each) && isChosen(each));
    this.#wire = this.#wire.filter((each) => !this.raft.isBroken(each) && !isChosen(each));
    for (const message of arriving) this.#wire.push(...this.#at(message.to).step(message));
    this.raft.deliver(isChosen);
  }

  #at(id: number): PaxosNode {
    return must(this.#nodes[id - 1]);
  }

  #boards(): StateTable[] {
    const nodes = this.#nodes.map(({ id, promised, accepted, attempt, chosen }) => [
      `node ${id}`,
      promised === 0 ? '' : `ballot ${promised}`,
      accepted === undefined ? '' : describeProposal(accepted),
      attempt === undefined
        ? ''
        : `wants ${attempt.ownValue}${attempt.value === undefined ? '' : `, proposes ${attempt.value}`}`,
      chosen ?? '',
    ]);
    const messages = this.#wire.map((message) => [
      `${message.from} → ${message.to}`,
      `${describeMessage(message)}${this.raft.isBroken(message) ? ' (lost)' : ''}`,
    ]);
    return [
      {
        title: 'Paxos',
        columns: ['Node', 'Promised', 'Accepted', 'Proposer', 'Learned'],
        rows: nodes,
      },
      { title: 'Messages in flight (Paxos)', columns: ['Link', 'Message'], rows: messages },
    ];
  }
}

function describeProposal({ ballot, value }: Proposal): string {
  return `${value} in ballot ${ballot}`;
}

function describeMessage(message: PaxosMessage): string {
  switch (message.kind) {
    case 'prepare':
      return `prepare ballot ${message.ballot}`;
    case 'promise': {
      const accepted =
        message.accepted === undefined ? 'nothing' : describeProposal(message.accepted);
      return `promise for ballot ${message.ballot}; previously accepted ${accepted}`;
    }
    case 'accept':
      return `accept ${describeProposal(message)}`;
    case 'accepted':
      return `accepted ballot ${message.ballot}`;
    case 'refusal':
      return `rejected: already promised ballot ${message.ballot}`;
    case 'chosen':
      return `${message.value} is chosen`;
  }
}

export const paxosBesideRaft: Scenario = {
  about: [
    'Three nodes must agree on one value. They do so twice: with single-decree Paxos, shown in the table, and ' +
      'with Raft, shown in the logs. Both protocols share one network, so they see the same delays and message ' +
      'losses.',
    'Paxos has two phases. In phase 1, a proposer sends a prepare request with a proposal number, or ballot, ' +
      'and a majority of acceptors promise to reject lower ballots. In phase 2, it sends an accept request with ' +
      'a value. The value is chosen once a majority has accepted it. In Raft, a term corresponds to a ballot, a ' +
      'vote to a promise, and log entry 1 to the value.',
    'Paxos is described in "Paxos Made Simple" (2001) by Leslie Lamport. Raft is described in "In Search of ' +
      'an Understandable Consensus Algorithm" (2014) by Diego Ongaro and John Ousterhout.',
  ],
  play() {
    const both = new PaxosAndRaftStage();
    const { raft } = both;
    raft.cut(1, 3);
    raft.fault(
      'Node 1 wants the value tea, and node 3 wants coffee. The link between them is down, so each needs node 2 ' +
        'for a majority.',
    );
    both.proposeByPaxos(1);
    raft.campaign(1);
    raft.narrate(
      'Node 1 starts. Paxos: it sends a prepare request for ballot 1. Raft: it sends RequestVote for term 1.',
    );
    both.deliver();
    raft.narrate(
      'Node 2 agrees in both protocols. Paxos: it promises ballot 1, and reports that it has not accepted a ' +
        'proposal yet. Raft: it grants its vote.',
    );
    both.deliver();
    raft.narrate(
      'Node 1 has a majority and proposes tea, with an accept request in Paxos and with AppendEntries in Raft. ' +
        'Both messages are delayed.',
    );
    both.proposeByPaxos(3);
    raft.campaign(3);
    both.deliver(from(3));
    raft.narrate(
      'The requests of node 3 arrive first, and they have higher numbers. Node 2 promises ballot 3 in Paxos, ' +
        'and votes for node 3 in term 2 in Raft.',
    );
    both.deliver(from(1));
    raft.narrate(
      'The proposal of tea arrives, and node 2 rejects it in both protocols. It has promised a higher ballot in ' +
        'Paxos, and it is in a higher term in Raft.',
    );
    both.deliver();
    raft.narrate(
      'Node 1 receives the rejections. It abandons its proposal in Paxos, and steps down in Raft. Node 3 has a ' +
        'majority and proposes coffee.',
    );
    both.deliver();
    raft.narrate(
      'Node 2 accepts coffee. A majority now stores it, so coffee is chosen, although no node has learned that ' +
        'yet.',
    );
    raft.cut(2, 3);
    raft.fault(
      'Node 3 is now partitioned from both other nodes, and the reply of node 2 is lost. Can tea still be ' +
        'chosen?',
    );
    both.proposeByPaxos(1);
    raft.startPreVote(1);
    raft.narrate(
      'Node 1 tries again. Paxos: it sends a prepare request for ballot 4. Raft: it sends a PreVote request.',
    );
    both.deliver(to(2));
    raft.narrate(
      'Here the protocols differ. Paxos: node 2 promises ballot 4, and reports that it has accepted coffee. ' +
        'Raft: node 2 denies the request, because its own log is more up-to-date.',
    );
    both.deliver();
    raft.campaign(2);
    raft.narrate(
      'Paxos: node 1 starts phase 2, but it must use the value of the highest-numbered proposal that was ' +
        'reported, which is coffee. Raft: only a node that already stores coffee can be elected, and node 2 ' +
        'becomes a candidate.',
    );
    both.deliver();
    both.deliver();
    raft.narrate(
      'Paxos: node 2 has accepted the proposal, so node 1 learns that coffee is chosen. Raft: node 2 is the ' +
        'leader of term 3.',
    );
    both.deliver();
    raft.settle();
    raft.narrate(
      'Both protocols agree on coffee, and Raft has overwritten tea in the log of node 1. Paxos lets any ' +
        'proposer proceed and passes the value to it. Raft elects only a node that already has the value. Node 3 ' +
        'is still partitioned, and has not learned the result.',
    );
    return raft.steps;
  },
};
