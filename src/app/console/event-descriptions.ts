/**
 * Generates the sentences that describe a cluster snapshot and explain its state. All functions here are pure. A
 * sentence claims only what the snapshot shows. For example, a node that does not respond may be down or partitioned,
 * and the text leaves that open.
 */
import { isCut } from './faults.ts';
import type {
  NodeDetail,
  ClusterSnapshot,
  RangeBrief,
  RangeDetail,
  ReplicaDetail,
  EventDescription,
  TxnDetail,
} from './cluster-snapshot.ts';

type SnapshotData = Omit<ClusterSnapshot, 'sentences'>;

const LEVELS: readonly EventDescription['level'][] = ['trouble', 'note', 'fine'];
const DESCRIPTIONS_MAX = 12;
const TXNS_DESCRIBED_MAX = 3;
const LISTED_MAX = 5;

export function describeSnapshot(seen: SnapshotData): readonly EventDescription[] {
  const sides = sidesOf(seen);
  const ofCluster = [
    ...(sides.length > 1
      ? sides.flatMap((side) => describeSide(side, seen))
      : describeUnpartitioned(sides[0], seen)),
    ...describeLinks(sides, seen),
    ...seen.nodes.flatMap((node) => describeNode(node, seen)),
    ...describeLeaderless(sides, seen),
  ];
  const all = [
    ...(ofCluster.length === 0 ? [allIsWell(seen)] : ofCluster),
    ...seen.details.flatMap((range) => describeRange(range, seen)),
    ...seen.transactions.flatMap(describeTransaction).slice(0, TXNS_DESCRIBED_MAX),
    ...(seen.delayMs > 0
      ? [
          described(
            'fine',
            [],
            `Slow motion: each message is delayed by ${formatDuration(seen.delayMs)}.`,
          ),
        ]
      : []),
  ];
  return all
    .sort((a, b) => LEVELS.indexOf(a.level) - LEVELS.indexOf(b.level))
    .slice(0, DESCRIPTIONS_MAX);
}

/* ---------- connectivity ---------- */

function areConnected(a: NodeDetail, b: NodeDetail, seen: SnapshotData): boolean {
  return a.hears.includes(b.id) && b.hears.includes(a.id) && !isCut(seen, a.id, b.id);
}

/** Groups the nodes that are up into the sides of a network partition (connected components), smallest first. */
function sidesOf(seen: SnapshotData): readonly (readonly number[])[] {
  const left = new Set(seen.nodes.filter(({ state }) => state === 'up'));
  const sides: number[][] = [];
  for (const first of left) {
    const side = [first];
    left.delete(first);
    for (const node of side) {
      const near = [...left].filter((other) => areConnected(node, other, seen));
      for (const other of near) left.delete(other);
      side.push(...near);
    }
    // A node that sent no report still belongs to a side if a node on that side is connected to it.
    const heard = seen.nodes.filter(
      ({ id, state }) => state === 'unknown' && side.some(({ hears }) => hears.includes(id)),
    );
    sides.push([...side, ...heard].map(({ id }) => id).sort((a, b) => a - b));
  }
  return sides.sort((a, b) => a.length - b.length);
}

function isMajority(some: readonly number[], all: readonly number[]): boolean {
  return all.filter((id) => some.includes(id)).length * 2 > all.length;
}

function describeSide(
  side: readonly number[],
  { nodes, ranges }: SnapshotData,
): readonly EventDescription[] {
  const share = `${side.length} of ${nodes.length}`;
  const who = capital(nodesNamed(side));
  if (side.length * 2 <= nodes.length) {
    const text =
      side.length === 1
        ? `${who} has no quorum (${share} nodes) and cannot accept writes.`
        : `${who} have no quorum (${share} nodes) and cannot accept writes.`;
    return [described('trouble', side, text)];
  }
  const lost = ranges.filter(({ voters }) => !isMajority(side, voters)).map(({ id }) => id);
  const available = `${who} have a quorum (${share} nodes) and remain available`;
  if (lost.length === 0) return [described('note', side, `${available}.`)];
  const except = `except for ${rangesNamed(lost)}, with too few replicas on these nodes`;
  return [described('trouble', side, `${available}, ${except}.`)];
}

/** Describes the cluster when all nodes that are up can reach each other. */
function describeUnpartitioned(
  side: readonly number[] | undefined,
  seen: SnapshotData,
): readonly EventDescription[] {
  if (side === undefined) return [described('trouble', [], 'No node is responding.')];
  if (side.length === seen.nodes.length) return [];
  const { seenFrom, nodes } = seen;
  const isInTheDark = seenFrom !== undefined && side.length * 2 <= nodes.length;
  const known = `This is the view from node ${seenFrom ?? 0}: the nodes that it cannot reach may still have a quorum.`;
  return [
    ...describeSide(side, seen),
    ...(isInTheDark ? [described('trouble', [seenFrom], known)] : []),
  ];
}

/** Describes broken links between nodes on the same side of a partition. */
function describeLinks(
  sides: readonly (readonly number[])[],
  seen: SnapshotData,
): readonly EventDescription[] {
  const up = seen.nodes.filter(({ state }) => state === 'up');
  return up.flatMap((a) =>
    up.flatMap((b) => {
      const isOneSide = sides.some((side) => side.includes(a.id) && side.includes(b.id));
      if (a.id >= b.id || !isOneSide || areConnected(a, b, seen)) return [];
      const text = `Nodes ${a.id} and ${b.id} cannot reach each other directly: other nodes relay their messages.`;
      return [described('note', [a.id, b.id], text)];
    }),
  );
}

/* ---------- nodes ---------- */

function describeNode(
  node: NodeDetail,
  { seenFrom, nodes }: SnapshotData,
): readonly EventDescription[] {
  const { id, state, isReady, waitsFor, clockOffsetMs, diskDelayMs } = node;
  const texts: string[] = [];
  if (state === 'down')
    texts.push('is down: every write that it acknowledged is still on its disk');
  if (state === 'paused') {
    texts.push('is paused: the other nodes treat it as down, and replace it as a leader');
  }
  if (state === 'unknown') {
    const whom = seenFrom === undefined ? '' : ` to node ${seenFrom}`;
    const isHeard = nodes.some((each) => each.id === seenFrom && each.hears.includes(id));
    texts.push(
      isHeard
        ? `is connected, but is not responding${whom}: it is busy, or runs a version without the console`
        : `is not responding${whom}: it may be down, starting, busy or partitioned`,
    );
  }
  if (state === 'up' && !isReady) {
    texts.push(`is not ready: ${waitsFor ?? 'it is waiting for its ranges to elect leaders'}`);
  }
  if (clockOffsetMs > 0) {
    const ahead = `has a clock that is ${formatDuration(clockOffsetMs)} ahead`;
    texts.push(`${ahead}: the other nodes ignore its time, and it avoids leading ranges`);
  }
  if (clockOffsetMs < 0) {
    const behind = `has a clock that is ${formatDuration(-clockOffsetMs)} behind`;
    texts.push(
      `${behind}: commits stay in order, because messages advance its hybrid logical clock`,
    );
  }
  if (diskDelayMs > 0) {
    const slow = `has a slow disk (${formatDuration(diskDelayMs)} extra per fsync)`;
    texts.push(`${slow}: this delays only the commits that need it for a quorum`);
  }
  return texts.map((text) => described('note', [id], `Node ${id} ${text}.`));
}

function allIsWell({ nodes, rangeCount }: SnapshotData): EventDescription {
  if (nodes.length === 1)
    return described('fine', [], 'This single-node cluster is available: one node is a quorum.');
  const led = rangeCount === 1 ? 'the range has' : `each of the ${rangeCount} ranges has`;
  return described('fine', [], `All ${nodes.length} nodes are connected, and ${led} a leader.`);
}

/* ---------- ranges ---------- */

/**
 * Describes leaderless ranges that have a majority and can elect a leader. Ranges without a majority are covered by the
 * description of the partition.
 */
function describeLeaderless(
  sides: readonly (readonly number[])[],
  seen: SnapshotData,
): readonly EventDescription[] {
  const isHeardOnly = (id: number): boolean =>
    seen.nodes.some((node) => node.id === id && node.state === 'unknown');
  const isElecting = ({ leader, voters }: RangeBrief): boolean => {
    const side = sides.find((each) => isMajority(each, voters));
    if (side === undefined || side.some(isHeardOnly)) return false;
    return leader === undefined || !side.includes(leader);
  };
  const ids = seen.ranges.filter(isElecting).map(({ id }) => id);
  if (ids.length === 0) return [];
  const need = `${capital(rangesNamed(ids))} ${ids.length === 1 ? 'needs' : 'need'} a leader`;
  return [
    described(
      'note',
      [],
      `${need}: a follower starts an election after about a second without a heartbeat.`,
    ),
  ];
}

function describeRange(
  { id, voters, replicas }: RangeDetail,
  { nodes }: SnapshotData,
): readonly EventDescription[] {
  const live = replicas.filter(({ node }) =>
    nodes.some((each) => each.id === node && each.state === 'up'),
  );
  const needed = `${Math.floor(voters.length / 2) + 1} of ${voters.length}`;
  const newest = live.filter(({ role }) => role === 'leader').sort((a, b) => b.term - a.term)[0];
  return live.flatMap((replica) => {
    const { node, role, term, commitIndex, lastIndex } = replica;
    const descriptions: EventDescription[] = [];
    const add = (level: EventDescription['level'], text: string): void =>
      void descriptions.push(described(level, [node], text));
    if (role === 'candidate') {
      add(
        'note',
        `Node ${node} is a candidate for range ${id} in term ${term}: it needs ${needed} votes.`,
      );
    }
    if (role === 'leader' && newest !== undefined && term < newest.term) {
      const truth = `node ${newest.node} was elected in term ${newest.term}`;
      add('note', `Node ${node} is a stale leader of range ${id}: ${truth}.`);
    }
    const doomedFrom = newest === undefined ? undefined : firstDivergentIndex(replica, newest);
    if (doomedFrom !== undefined) {
      const what = `${entriesNamed(doomedFrom, lastIndex)} of range ${id}`;

      add(
        'note',
        `Node ${node} will discard uncommitted ${what}: its log conflicts with the new leader’s.`,
      );
    } else if (lastIndex > commitIndex && (replica === newest || newest === undefined)) {
      const what = `${entriesNamed(commitIndex + 1, lastIndex)} of range ${id}`;
      const why = `a leader commits an entry once ${needed} replicas have it on disk`;
      add(replica === newest ? 'fine' : 'note', `Node ${node} has uncommitted ${what}: ${why}.`);
    }
    return descriptions;
  });
}

/**
 * Returns the first index at which a replica's log diverges from that of a newer leader, as far as the visible log
 * tails show.
 */
function firstDivergentIndex(replica: ReplicaDetail, leader: ReplicaDetail): number | undefined {
  if (replica.term > leader.term) return undefined;
  return replica.log.find(({ index, term }) => {
    if (index <= replica.commitIndex || term >= leader.term) return false;
    // An index beyond the leader's log also diverges, because every entry that the leader adds will have its newer
    // term.
    const there = leader.log.find((entry) => entry.index === index);
    return there === undefined ? index > leader.lastIndex : there.term !== term;
  })?.index;
}

/* ---------- transactions ---------- */

function describeTransaction({ id, ranges, waitsFor }: TxnDetail): readonly EventDescription[] {
  if (waitsFor.length > 0) {
    const where = rangesNamed(ranges.filter((each) => each.isWaiting).map(({ range }) => range));

    return [
      described(
        'note',
        [],
        `Transaction ${id} is waiting for a lock in ${where}, blocked by ${listed(waitsFor)}.`,
      ),
    ];
  }
  const voted = ranges.filter(({ vote }) => vote !== 'none').map(({ range }) => range);
  if (voted.length === 0) return [];
  const why = 'it commits once all its prepare records are committed, even if a node then fails';
  return [
    described(
      'fine',
      [],
      `Transaction ${id} has a prepare record in ${rangesNamed(voted)}: ${why}.`,
    ),
  ];
}

/* ---------- formatting ---------- */

function described(
  level: EventDescription['level'],
  nodes: readonly number[],
  text: string,
): EventDescription {
  return { level, text, nodes };
}

function listed(all: readonly (number | string)[]): string {
  const shown =
    all.length > LISTED_MAX
      ? [...all.slice(0, LISTED_MAX - 1), `${all.length - LISTED_MAX + 1} more`]
      : all;
  return shown.length === 1
    ? shown.join()
    : `${shown.slice(0, -1).join(', ')} and ${shown.at(-1) ?? ''}`;
}

export function nodesNamed(ids: readonly number[]): string {
  return `${ids.length === 1 ? 'node' : 'nodes'} ${listed(ids)}`;
}

function rangesNamed(ids: readonly number[]): string {
  return `${ids.length === 1 ? 'range' : 'ranges'} ${listed(ids)}`;
}

function entriesNamed(from: number, to: number): string {
  return from === to ? `entry ${from}` : `entries ${from} to ${to}`;
}

function capital(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

export function formatDuration(ms: number): string {
  if (ms < 1000) return `${ms} ms`;
  if (ms < 120_000) return `${Math.round(ms / 100) / 10} s`;
  const minutes = Math.round(ms / 60_000);
  return minutes === 60 ? 'an hour' : `${minutes} minutes`;
}
