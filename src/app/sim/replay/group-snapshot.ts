/**
 * Presents a group of bare Raft cores as a cluster snapshot for the console: one range, without leases or transactions.
 */
import type { Entry, Message } from '../../../../cluster/raft/messages.ts';
import { NO_FAULTS } from '../../console/faults.ts';
import { mergeReports } from '../../console/merge-reports.ts';
import { describeMessage } from '../../console/message-tap.ts';
import type {
  EntryDetail,
  Link,
  NodeReport,
  ClusterSnapshot,
} from '../../console/cluster-snapshot.ts';
import type { StateTable } from '../../console/replay.ts';
import type { Member } from '../raft-cluster.ts';

export interface InFlightMessage {
  readonly message: Message;
  /** Identifies the message across replay steps while it is in flight. */
  readonly number: number;
  readonly isLost: boolean;
}

interface Group {
  readonly members: readonly Member[];
  readonly messages: readonly InFlightMessage[];
  readonly down: readonly number[];
  readonly cuts: readonly Link[];
}

const RANGE = 1;
/** The group has no clock, so every message is drawn one third of the way along its link. */
const DELAY_MS = 3;
const AGE_MS = 1;
/** Largest group whose messages get labels. A larger group has no space for them in the drawing. */
const LABELED_NODES_MAX = 5;

export function groupSnapshot({ members, messages, down, cuts }: Group): ClusterSnapshot {
  const ids = members.map(({ id }) => id);
  const up = ids.filter((id) => !down.includes(id));
  const parts = members.map((member) => partOf(member, ids, up));
  const snapshot = mergeReports({
    atMs: 0,
    look: [RANGE],
    parts: parts.filter(({ id }) => !down.includes(id)),
    earlier: parts,
    faults: { ...NO_FAULTS, cuts, down, delayMs: DELAY_MS },
  });
  const drawn = messages.map(({ message, number, isLost }) => {
    const { from, to, kind, term } = message;
    const words = ids.length > LABELED_NODES_MAX ? '' : describeMessage(message);
    return { id: `${number}`, range: RANGE, from, to, kind, term, words, ageMs: AGE_MS, isLost };
  });
  return { ...snapshot, messages: drawn, sentences: [] };
}

function partOf({ id, node, applied }: Member, voters: number[], up: number[]): NodeReport {
  const { role, term, leader, commitIndex, lastIndex, firstIndex, isLeader, hardState } = node;
  const checkpointed = applied.slice(0, firstIndex - 1).map((text, i) => {
    const [ofTerm = '', data = ''] = text.split(':');
    return entryOf({ index: i + 1, term: Number(ofTerm), data: Buffer.from(data) });
  });
  const both = { term, commitIndex, lastIndex, isQuiet: false };
  return {
    id,
    members: voters,
    isReady: true,
    hears: up.filter((other) => other !== id),
    wallMs: 0,
    replicaCount: 1,
    ranges: [{ ...both, id: RANGE, start: '', table: 0, name: 'one Raft group', voters, isLeader }],
    replicas: [
      {
        ...both,
        range: RANGE,
        node: id,
        role,
        vote: hardState.vote === 0 ? undefined : hardState.vote,
        leader,
        leaseMs: 0,
        appliedIndex: applied.length,
        log: [...checkpointed, ...node.entriesAfter(0).map(entryOf)],
      },
    ],
    messages: [],
    transactions: [],
  };
}

/**
 * Labels a log entry. Data proposed by a scenario is a word and is shown as is. The data of initial entries starts with
 * a digit and is shown as `write`.
 */
function entryOf({ index, term, data }: Entry): EntryDetail {
  const text = Buffer.from(data).toString();
  if (text === 'noop') return { index, term, words: 'new leader' };
  return { index, term, words: /^\d/.test(text) ? 'write' : text };
}

/** Builds the table of in-flight messages. Identical messages from one sender to several nodes share a row. */
export function messageBoard(messages: readonly InFlightMessage[]): StateTable {
  const lines = new Map<string, { from: number; to: number[]; words: string }>();
  for (const { message, isLost } of messages) {
    const words = `${messageText(message)}${isLost ? ' (lost)' : ''}`;
    const key = `${message.from} ${words}`;
    const line = lines.getOrInsertComputed(key, () => ({ from: message.from, to: [], words }));
    line.to.push(message.to);
  }
  const rows = [...lines.values()].map(({ from, to, words }) => [
    `${from} → ${to.sort().join(', ')}`,
    words,
  ]);
  return { title: 'Messages in flight (Raft)', columns: ['Link', 'Message'], rows };
}

function messageText(message: Message): string {
  const { term } = message;
  switch (message.kind) {
    case 'prevote':
    case 'vote': {
      const { kind, lastIndex, lastTerm } = message;
      const log =
        lastIndex === 0
          ? 'the log is empty'
          : `the last entry is ${lastIndex}, from term ${lastTerm}`;
      return `${kind === 'vote' ? 'RequestVote' : 'PreVote'} for term ${term}; ${log}`;
    }
    case 'prevoteReply':
      return `pre-vote ${message.isGranted ? 'granted' : 'denied'}`;
    case 'voteReply':
      return `vote ${message.isGranted ? 'granted' : 'denied'} in term ${term}`;
    case 'append': {
      const { prevIndex, prevTerm, entries } = message;
      const content = entries.length === 0 ? 'no entries' : describeMessage(message);
      const check = prevIndex === 0 ? '' : `; entry ${prevIndex} must be from term ${prevTerm}`;
      return `AppendEntries with ${content}${check}`;
    }
    case 'appendReply':
      if (message.isOk) return `accepted: the logs match up to entry ${message.index}`;
      if (message.index === 0) return `rejected: the current term is ${term}`;
      return `rejected: the logs match up to entry ${message.hintIndex} at most`;
    default:
      return `${message.kind} in term ${term}`;
  }
}
