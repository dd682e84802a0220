/**
 * Draws Raft messages on the links of the cluster diagram. In a still snapshot each message is drawn at its current
 * position. In the live view each is animated once, when it is first reported, and slowly enough to be seen.
 */
import { useMemo, useRef } from 'preact/hooks';
import type { MessageKind, MessageDetail } from '../../cluster-snapshot.ts';
import type { Layout, Point } from './geometry.ts';
import { between, segmentBetween } from './geometry.ts';

const FLIGHT_MIN_MS = 260;
/** Animations are delayed by the time between two snapshots, up to this limit, so that messages keep their order. */
const LAG_MAX_MS = 600;
/**
 * Without slow motion, messages arrive almost instantly. A still snapshot then shows the messages sent within this
 * time.
 */
const INSTANT_MS = 100;
/** Minimum time between animated messages of one kind on one link. A busy range sends thousands. */
const APART_MS = 70;
const FLIGHTS_MAX = 120;
/** Sideways offset that gives each direction of a link its own lane. */
const LANE = 6;

type MessageGroup = 'append' | 'vote' | 'heartbeat';

const MESSAGE_GROUPS: Readonly<Record<MessageKind, MessageGroup>> = {
  prevote: 'vote',
  prevoteReply: 'vote',
  vote: 'vote',
  voteReply: 'vote',
  timeoutNow: 'vote',
  append: 'append',
  appendReply: 'append',
  heartbeat: 'heartbeat',
  heartbeatReply: 'heartbeat',
};

interface Props {
  readonly messages: readonly MessageDetail[];
  readonly delayMs: number;
  readonly layout: Layout;
}

export function StillMessages({ messages, delayMs, layout }: Props) {
  const spanMs = delayMs === 0 ? INSTANT_MS : delayMs;
  const onTheirWay = messages.filter(({ ageMs }) => ageMs < spanMs).slice(-FLIGHTS_MAX);
  return (
    <g>
      {onTheirWay.map((message) => {
        const way = pathOfMessage(message, layout);
        if (way === undefined) return null;
        const { x, y } = between(...way, 0.15 + (0.7 * message.ageMs) / spanMs);
        return (
          <g key={message.id} transform={`translate(${x} ${y})`}>
            <Mark message={message} hasWords={onTheirWay.length <= 8} />
          </g>
        );
      })}
    </g>
  );
}

interface Flight {
  readonly message: MessageDetail;
  /** When the animation starts, on the page's clock. */
  readonly startMs: number;
  /** The animation's delay, counted from when the message was first rendered. */
  readonly waitMs: number;
  readonly lengthMs: number;
}

export function FlyingMessages({ messages, delayMs, layout }: Props) {
  const known = useRef({ atMs: 0, ids: new Set<string>(), flights: [] as Flight[] });
  const flights = useMemo(() => {
    const nowMs = performance.now();
    const lagMs = Math.min(nowMs - known.current.atMs, LAG_MAX_MS);
    const lengthMs = Math.max(delayMs, FLIGHT_MIN_MS);
    const all = known.current.flights.filter((each) => each.startMs + each.lengthMs > nowMs);
    for (const message of messages) {
      const waitMs = lagMs - message.ageMs;
      if (known.current.ids.has(message.id) || waitMs + lengthMs < 0) continue;
      const flight = { message, startMs: nowMs + waitMs, waitMs, lengthMs };
      if (all.length < FLIGHTS_MAX && !all.some((each) => hides(each, flight))) all.push(flight);
    }
    known.current = { atMs: nowMs, ids: new Set(messages.map(({ id }) => id)), flights: all };
    return all;
  }, [messages, delayMs]);
  return (
    <g>
      {flights.map(({ message, waitMs, lengthMs }) => {
        const way = pathOfMessage(message, layout);
        if (way === undefined) return null;
        const style = {
          '--from': `${way[0].x}px ${way[0].y}px`,
          '--to': `${way[1].x}px ${way[1].y}px`,
          animationDelay: `${waitMs}ms`,
          animationDuration: `${lengthMs}ms`,
        };
        return (
          <g key={message.id} class="flight" style={style}>
            <Mark message={message} hasWords={false} />
          </g>
        );
      })}
    </g>
  );
}

function hides(first: Flight, second: Flight): boolean {
  const [a, b] = [first.message, second.message];
  const isAlike = a.from === b.from && a.to === b.to && a.kind === b.kind;
  return isAlike && Math.abs(first.startMs - second.startMs) < APART_MS;
}

/** Returns the start and end points of a message's path. A lost message stops about halfway. */
function pathOfMessage(
  message: MessageDetail,
  { places }: Layout,
): readonly [Point, Point] | undefined {
  const [from, to] = [places.get(message.from), places.get(message.to)];
  if (from === undefined || to === undefined) return undefined;
  const [start, end] = segmentBetween(from, to, LANE);
  return [start, message.isLost ? between(start, end, 0.45) : end];
}

function Mark({ message, hasWords }: { message: MessageDetail; hasWords: boolean }) {
  const { kind, from, to, term, words, isLost } = message;
  return (
    <g class={isLost ? 'message lost' : 'message'}>
      <title>{`${kind} from node ${from} to ${to}, term ${term}${words && ': '}${words}`}</title>
      <Shape family={MESSAGE_GROUPS[kind]} isReply={kind.endsWith('Reply')} />
      {hasWords && <text y={from < to ? -10 : 18}>{words}</text>}
    </g>
  );
}

/** Draws a message's symbol. Kinds differ in shape as well as color, and a reply is hollow. */
function Shape({ family, isReply }: { family: MessageGroup; isReply: boolean }) {
  const name = `shape ${family}${isReply ? ' reply' : ''}`;
  if (family === 'heartbeat') return <circle class={name} r="2.5" />;
  return <path class={name} d={family === 'vote' ? 'M0-6 6 0 0 6-6 0z' : 'M-5-5H5V5H-5z'} />;
}

export function MessageLegend() {
  const kinds = [
    ['append', 'append', false],
    ['vote', 'vote', false],
    ['heartbeat', 'heartbeat', false],
    ['reply', 'append', true],
  ] as const;
  return (
    <p class="legend" aria-hidden="true">
      {kinds.map(([words, family, isReply]) => (
        <span key={words}>
          <svg viewBox="-8 -8 16 16">
            <Shape family={family} isReply={isReply} />
          </svg>
          {words}
        </span>
      ))}
    </p>
  );
}
