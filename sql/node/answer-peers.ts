/** Answers the peers' requests for this node's sessions, statistics or sequence values, or to signal a session. */
import type { PeerQuestion } from '../../base/kv/peer-question.ts';
import { SESSION_QUESTIONS, localNodeView, signalHere } from '../activity/peer-sessions.ts';
import { SEQUENCE_QUESTIONS } from '../sequences/sequence-questions.ts';
import type { SharedState } from '../session/node/shared-state.ts';
import { QUESTIONS } from '../session/questions.ts';

export function answerPeers(shared: SharedState): void {
  const {
    kv: { peers, contention },
    statementCounts,
    conflictCounts,
    reserves,
    sequenceLeases,
    databases,
  } = shared;
  const acknowledge = <Request extends object>(
    question: PeerQuestion<Request, true>,
    act: (request: Request) => void,
  ): void =>
    peers.onQuestion(question, (request) => {
      act(request);
      return true;
    });
  peers.onQuestion(SESSION_QUESTIONS.sessions, () => localNodeView(shared));
  peers.onQuestion(QUESTIONS.status, () => shared.nodeStatus?.());
  peers.onQuestion(QUESTIONS.sqlAddress, () => shared.sqlAddress?.());
  peers.onQuestion(SESSION_QUESTIONS.signal, (request) => signalHere(shared, request));
  peers.onQuestion(QUESTIONS.statements, ({ selection }) => statementCounts.report(selection));
  acknowledge(QUESTIONS.resetStatements, ({ place }) => statementCounts.reset(place));
  peers.onQuestion(QUESTIONS.conflicts, () => conflictCounts.all());
  acknowledge(QUESTIONS.resetConflicts, () => conflictCounts.reset());
  peers.onQuestion(QUESTIONS.scans, ({ part }) =>
    shared.usage.report(part, shared.sessions.values()),
  );
  acknowledge(QUESTIONS.readSites, ({ sites }) => contention.merge(sites));
  contention.onEvidence = (sites) => peers.askPeers(QUESTIONS.readSites, { sites });
  peers.onQuestion(SEQUENCE_QUESTIONS.reserve, (request) => reserves.answer(request));
  peers.onQuestion(SEQUENCE_QUESTIONS.releaseReserves, () => reserves.releaseAll());
  peers.onQuestion(SEQUENCE_QUESTIONS.lease, (request) => sequenceLeases.grantor.answer(request));
  peers.onQuestion(SEQUENCE_QUESTIONS.revoke, ({ key }) => sequenceLeases.revoke(key));
  peers.onQuestion(SEQUENCE_QUESTIONS.numbers, (request) =>
    databases.stateOf(request.database).sequences.answers.give(request),
  );
  peers.onQuestion(SEQUENCE_QUESTIONS.unusedNumbers, (request) =>
    databases.stateOf(request.database).sequences.answers.takeBack(request),
  );
}
