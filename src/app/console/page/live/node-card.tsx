/** A node's card in the cluster diagram: its role in the selected range, its lease, and its problems. */
import type { NodeDetail, ReplicaDetail, Role } from '../../cluster-snapshot.ts';
import { formatMs } from '../parts/format.ts';
import type { Point } from './geometry.ts';
import { CARD } from './geometry.ts';

/** Smaller clock offsets are not shown, because they may be only request latency. */
const OFFSET_SHOWN_MS = 500;

const ROLE_WORDS: Readonly<Record<Role, string>> = {
  leader: 'leader',
  follower: 'follower',
  precandidate: 'pre-vote',
  candidate: 'candidate',
  learner: 'learner',
};

interface Props {
  readonly node: NodeDetail;
  readonly replica: ReplicaDetail | undefined;
  readonly at: Point;
}

export function NodeCard({ node, replica, at }: Props) {
  const { width, height } = CARD;
  const isUp = node.state === 'up';
  const [left, right] = [-width / 2 + 9, width / 2 - 9];
  return (
    <g
      class={`node ${isUp ? (replica?.role ?? 'apart') : node.state}`}
      transform={`translate(${at.x} ${at.y})`}
    >
      <title>
        {node.waitsFor ?? `Leader of ${node.leaderCount} of its ${node.replicaCount} ranges`}
      </title>
      <rect x={-width / 2} y={-height / 2} width={width} height={height} rx="7" />
      <text class="name" x={left} y="-4">{`Node ${node.id}`}</text>
      <text class="part" x={left} y="13">
        {roleLabelOf(node, replica)}
      </text>
      {isUp && replica !== undefined && (
        <text class="term" x={right} y="-4">{`t${replica.term}`}</text>
      )}
      {isUp && replica !== undefined && replica.leaseMs > 0 && (
        <text class="term" x={right} y="13">
          lease
        </text>
      )}
      <text class="ailments" y={at.y < 0 ? -height / 2 - 7 : height / 2 + 15}>
        {problemsOf(node).join(' · ')}
      </text>
    </g>
  );
}

export function roleLabelOf(node: NodeDetail, replica: ReplicaDetail | undefined): string {
  if (node.state !== 'up') return node.state === 'unknown' ? 'no response' : node.state;
  return replica === undefined ? 'no replica' : ROLE_WORDS[replica.role];
}

export function problemsOf({ state, isReady, clockOffsetMs, diskDelayMs }: NodeDetail): string[] {
  const problems: string[] = [];
  if (state === 'up' && !isReady) problems.push('not ready');
  if (Math.abs(clockOffsetMs) >= OFFSET_SHOWN_MS) {
    problems.push(`clock ${clockOffsetMs > 0 ? '+' : '−'}${formatMs(Math.abs(clockOffsetMs))}`);
  }
  if (diskDelayMs > 0) problems.push('slow disk');
  return problems;
}
