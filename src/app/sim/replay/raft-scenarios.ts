/** Teaching scenarios for one Raft group, played by the production Raft core (see raft-stage.ts). */
import { RaftStage, from, to } from './raft-stage.ts';
import type { Scenario } from './scenario.ts';

const HOW_TO_READ =
  'Raft replicates a log. Each log entry has an index, which is its position, and the term of the leader ' +
  'that created it. A term has at most one leader, which a majority elects. A new leader first appends a ' +
  'no-op entry.';
const creditFor = (figure: number): string =>
  `This scenario follows figure ${figure} of "In Search of an Understandable Consensus Algorithm" (extended ` +
  'version, 2014) by Diego Ongaro and John Ousterhout. It runs Quorate’s own Raft implementation.';

export const splitVote: Scenario = {
  about: [
    HOW_TO_READ,
    'A node votes for at most one candidate in each term. If two candidates start an election at the same ' +
      'time, the votes can split so that neither gets a majority.',
  ],
  play() {
    const stage = new RaftStage({ size: 5 });
    stage.elect(1);
    stage.narrate(
      'Node 1 is the leader of term 1. Its heartbeats reset the followers’ election timeouts, so no follower ' +
        'starts an election.',
    );
    stage.kill(1);
    stage.fault(
      'Node 1 crashes, and the heartbeats stop. Each follower waits until its randomized election timeout ' +
        'expires.',
    );
    stage.startPreVote(2, 5);
    stage.narrate(
      'Nodes 2 and 5 time out at the same moment. Each first sends a PreVote request to learn whether it could ' +
        'win. A pre-vote is not binding, so the other nodes grant both requests.',
    );
    stage.deliverPreVotes();
    stage.narrate(
      'Both nodes become candidates in term 2. Each votes for itself and sends RequestVote to the other nodes.',
    );
    stage.deliver((message) => (message.from === 2 ? message.to === 3 : message.to === 4));
    stage.narrate(
      'Node 3 receives the request of node 2 first, and node 4 receives the request of node 5 first. Each ' +
        'grants its vote to the first candidate that asks.',
    );
    stage.deliver(({ kind }) => kind === 'vote');
    stage.narrate(
      'The other requests arrive too late. Every running node has already voted in term 2, so these requests ' +
        'are denied.',
    );
    stage.deliver();
    stage.narrate(
      'This is a split vote. Each candidate has two votes, but a majority of five nodes is three. Term 2 will ' +
        'never have a leader.',
    );
    const first = stage.awaitCandidate();
    stage.narrate(
      'Every node waits for a new random election timeout, which makes another split vote unlikely. Node ' +
        `${first} times out first and becomes a candidate in term 3. In the new term, every node can vote again.`,
    );
    stage.deliver();
    stage.narrate(`There is no other candidate, so the other three nodes vote for node ${first}.`);
    stage.deliver();
    stage.narrate(
      `Node ${first} is the leader of term 3. It replicates its no-op entry with AppendEntries.`,
    );
    stage.settle();
    stage.narrate(
      'The entry is committed. The split vote delayed the election, but it did not affect safety.',
    );
    return stage.steps;
  },
};

/** The initial log of each node, given as the term of each entry. */
const FIGURE_7 = [
  [1, 1, 1, 4, 4, 5, 5, 6, 6, 6],
  [1, 1, 1, 4, 4, 5, 5, 6, 6],
  [1, 1, 1, 4],
  [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6],
  [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7],
  [1, 1, 1, 4, 4, 4, 4],
  [1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3],
];

export const figure7: Scenario = {
  about: [HOW_TO_READ, `${creditFor(7)} Nodes 2 to 7 are the followers (a) to (f) in the figure.`],
  play() {
    const stage = new RaftStage({ size: FIGURE_7.length });
    stage.beginWith(FIGURE_7, 7);
    stage.narrate(
      'After seven terms with many crashes, the seven logs all differ. Every node has just restarted, so none ' +
        'knows the commit index. Which nodes can be elected, and which entries will survive?',
    );
    stage.startPreVote(7);
    stage.narrate(
      'Node 7 has a long log. It sends a PreVote request, which includes the index and term of its last entry: ' +
        'index 11, term 3.',
    );
    stage.deliver();
    stage.narrate(
      'All nodes deny the request. A node votes only for a candidate whose log is at least as up-to-date as its ' +
        'own: the last term is higher, or it is equal and the log is at least as long. This election restriction ' +
        'ensures that a leader has every committed entry.',
    );
    stage.deliver();
    stage.campaign(1);
    stage.narrate('Node 1 becomes a candidate in term 8. Its last entry has index 10 and term 6.');
    stage.deliver();
    stage.narrate(
      'Nodes 4 and 5 deny their votes, because their logs are more up-to-date. Nodes 2, 3, 6 and 7 grant ' +
        'theirs, which gives node 1 a majority.',
    );
    stage.deliver();
    stage.narrate(
      'Node 1 becomes the leader and appends entry 11. Its AppendEntries request includes a consistency check: ' +
        'a follower accepts entry 11 only if its entry 10 has term 6, like the leader’s.',
    );
    stage.deliver(to(4, 5));
    stage.narrate(
      'Nodes 4 and 5 pass the check. They delete their conflicting entries after index 10 and append entry 11. ' +
        'The deleted entries were never committed, so no client received an acknowledgment for them.',
    );
    stage.deliver(to(2, 3, 6, 7));
    stage.narrate(
      'The other followers reject the request. Nodes 2, 3 and 6 have no entry 10, and entry 10 of node 7 has ' +
        'term 3. Each reply includes the highest index at which the two logs could still match.',
    );
    stage.deliver();
    stage.narrate(
      'For each of these followers, the leader moves nextIndex back to just after the last matching entry, and ' +
        'sends all entries from there.',
    );
    stage.deliver(to(2, 3));
    stage.narrate('Nodes 2 and 3 were only behind. They append the missing entries.');
    stage.deliver(to(6, 7));
    stage.narrate(
      'Nodes 6 and 7 had entries that conflict with the leader’s log. These are overwritten, from index 6 on ' +
        'node 6 and from index 4 on node 7.',
    );
    stage.deliver();
    stage.narrate(
      'The leader learns that a majority has stored entry 11. That commits it, together with all earlier ' +
        'entries.',
    );
    stage.settle();
    stage.narrate(
      'The next heartbeat carries the commit index to the followers. All seven logs are now identical. The ' +
        'leader only appended to its own log, and never overwrote an entry.',
    );
    return stage.steps;
  },
};

/**
 * Plays the shared start of both figure 8 scenarios. It ends when an entry of an older term is on a majority and the
 * leader's own entry is in flight.
 */
function beginFigure8(): RaftStage {
  const stage = new RaftStage({ size: 5, raft: { appendEntriesMax: 1 } });
  stage.elect(2);
  stage.narrate('All five nodes have committed entry 1. Watch what happens at index 2.');
  stage.stepDown(2);
  stage.win(1);
  stage.lose(to(3, 4, 5));
  stage.narrate(
    'Node 1 is elected leader of term 2 and appends entry 2. Only its AppendEntries request to node 2 will ' +
      'arrive.',
  );
  stage.deliver();
  stage.kill(1);
  stage.fault('Node 1 crashes. Its entry is stored on two of the five nodes.');
  stage.win(5);
  stage.lose(from(5));
  stage.narrate(
    'Node 5 is elected leader of term 3 with the votes of nodes 3 and 4, which never received that entry. It ' +
      'appends a different entry 2, which reaches no other node.',
  );
  stage.deliver();
  stage.kill(5);
  stage.fault(
    'Node 5 crashes. There are now two entries for index 2: one from term 2 and one from term 3.',
  );
  stage.restart(1);
  stage.win(1);
  stage.lose(to(2));
  stage.narrate('Node 1 restarts, is elected leader of term 4, and appends entry 3.');
  stage.deliver();
  stage.deliver();
  stage.narrate(
    'Nodes 3 and 4 reject entry 3, because they do not have entry 2. The leader therefore sends them its old ' +
      'entry 2 first.',
  );
  stage.deliver();
  stage.deliver();
  stage.narrate(
    'Four of the five nodes store entry 2 from term 2, and the leader knows that a majority does. It still ' +
      'does not commit it, because a leader counts replicas only for entries from its current term. Entry 3 is ' +
      'in flight.',
  );
  return stage;
}

export const figure8: Scenario = {
  about: [
    HOW_TO_READ,
    `${creditFor(8)} It shows case (d). The scenario figure-8-committed shows case (e).`,
  ],
  play() {
    const stage = beginFigure8();
    stage.lose(from(1));
    stage.kill(1);
    stage.fault(
      'The next steps show why this rule is needed. Node 1 crashes, and entry 3 is never delivered.',
    );
    stage.restart(5);
    stage.campaign(5);
    stage.narrate(
      'Node 5 restarts and becomes a candidate in term 5. Its last entry has term 3, and the last entry of ' +
        'nodes 2, 3 and 4 has term 2.',
    );
    stage.deliver();
    stage.deliver();
    stage.narrate(
      'The log of node 5 is more up-to-date, so it wins the election, although it lacks the entry that four ' +
        'nodes store.',
    );
    stage.settle();
    stage.narrate(
      'Node 5 replicates its own entry 2 from term 3. This overwrites that entry on nodes 2, 3 and 4, and is ' +
        'committed together with the no-op entry of term 5.',
    );
    stage.restart(1);
    stage.settle();
    stage.narrate(
      'Node 1 restarts, and its entry 2 is overwritten too. If it had committed that entry because a majority ' +
        'stored it, a client would have received an acknowledgment for a write that is now lost.',
    );
    return stage.steps;
  },
};

export const figure8Committed: Scenario = {
  about: [HOW_TO_READ, `${creditFor(8)} It shows case (e). The scenario figure-8 shows case (d).`],
  play() {
    const stage = beginFigure8();
    stage.deliver();
    stage.narrate(
      'This time, entry 3 reaches nodes 3 and 4. It is from term 4, the leader’s current term.',
    );
    stage.deliver();
    stage.narrate(
      'Three of the five nodes store entry 3, so the leader commits it. That commits entry 2 indirectly, ' +
        'because it comes earlier in the log.',
    );
    stage.kill(1);
    stage.fault('Node 1 crashes before it has sent the new commit index to any follower.');
    stage.restart(5);
    // The first pre-vote round only teaches node 5 the current term, so it needs a second round.
    stage.startPreVote(5);
    stage.deliverPreVotes();
    stage.startPreVote(5);
    stage.narrate('Node 5 restarts and sends a PreVote request. Its last entry has term 3.');
    stage.deliver();
    stage.narrate(
      'Node 2 grants the request. Nodes 3 and 4 deny it, because their last entry has term 4. Every majority ' +
        'includes a node that stores entry 3, so node 5 cannot be elected.',
    );
    stage.deliver();
    stage.win(3);
    stage.narrate('Node 3 has every committed entry, and is elected leader of term 5.');
    stage.restart(1);
    stage.settle();
    stage.narrate(
      'This time, the entry of node 5 is overwritten. Entry 2 from term 2 is in all five logs, and will be in ' +
        'the log of every future leader. This is the Leader Completeness property.',
    );
    return stage.steps;
  },
};
