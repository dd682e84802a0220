/** Applies a fault request to a demo's current set of faults, and describes the change. All functions here are pure. */
import type { Fault } from '../api.ts';
import { Refusal } from '../calls.ts';
import { NO_FAULTS, isCut } from '../faults.ts';
import type { Faults, Link } from '../cluster-snapshot.ts';
import { nodesNamed, formatDuration } from '../event-descriptions.ts';

/** The requests that directly change the set of active faults. */
export type LastingFault = Exclude<Fault, { readonly kind: 'killAtVote' | 'fiveNodes' }>;

export interface Changed {
  readonly faults: Faults;
  readonly text: string;
}

/**
 * The delay of each message in slow motion. A round trip then takes half an election timeout, so leaders keep their
 * leadership and their leases.
 */
const SLOW_MOTION_MS = 250;

/**
 * Returns the faults after applying `fault`, or throws `Refusal`. `believedAhead` lists the nodes whose clocks another
 * node may still believe to be ahead.
 */
export function withFault(
  faults: Faults,
  fault: LastingFault,
  nodes: readonly number[],
  believedAhead: readonly number[],
): Changed {
  const unknown = namedIn(fault).find((node) => !nodes.includes(node));
  if (unknown !== undefined) throw new Refusal(400, `the demo has no node ${unknown}`);
  const changed = (change: Partial<Faults>, text: string): Changed => ({
    faults: { ...faults, ...change },
    text,
  });
  switch (fault.kind) {
    case 'cut':
    case 'mend': {
      const { a, b, kind } = fault;
      if (a === b) throw new Refusal(400, 'a link must connect two nodes with different ids');
      const others = faults.cuts.filter((link) => !isCut({ cuts: [link] }, a, b));
      const cuts = kind === 'cut' ? [...others, linkOf(a, b)] : others;
      return changed(
        { cuts },
        `The link between nodes ${a} and ${b} is ${kind === 'cut' ? 'cut' : 'restored'}.`,
      );
    }
    case 'cutOff': {
      const inside = nodes.filter((node) => fault.nodes.includes(node));
      const outside = nodes.filter((node) => !inside.includes(node));
      if (outside.length === 0)
        throw new Refusal(400, 'cannot isolate all nodes: a partition needs nodes on both sides');
      const more = inside.flatMap((a) =>
        outside.flatMap((b) => (isCut(faults, a, b) ? [] : [linkOf(a, b)])),
      );
      const text = `The links from ${nodesNamed(inside)} to ${nodesNamed(outside)} are cut.`;
      return changed({ cuts: [...faults.cuts, ...more] }, text);
    }
    case 'heal':
      return changed({ cuts: [] }, 'All network links are restored.');
    case 'pause':
      if (faults.down.includes(fault.node)) throw new Refusal(409, `node ${fault.node} is down`);
      return changed(
        { paused: including(faults.paused, fault.node) },
        `Node ${fault.node} is paused.`,
      );
    case 'resume':
      return changed(
        { paused: without(faults.paused, fault.node) },
        `Node ${fault.node} has resumed.`,
      );
    case 'kill': {
      const [down, paused] = [
        including(faults.down, fault.node),
        without(faults.paused, fault.node),
      ];
      return changed({ down, paused }, `Node ${fault.node} was killed.`);
    }
    case 'restart':
      if (!faults.down.includes(fault.node))
        throw new Refusal(409, `node ${fault.node} is not down`);
      return changed(
        { down: without(faults.down, fault.node) },
        `Node ${fault.node} is restarting.`,
      );
    case 'clock': {
      const { node, offsetMs } = fault;
      if (offsetMs > 0) checkMinority(including(believedAhead, node), nodes);
      const how =
        offsetMs === 0
          ? 'correct again'
          : `${formatDuration(Math.abs(offsetMs))} ${offsetMs > 0 ? 'ahead' : 'behind'}`;
      return changed(
        { clockOffsetsMs: { ...faults.clockOffsetsMs, [node]: offsetMs } },
        `The clock of node ${node} is ${how}.`,
      );
    }
    case 'disk': {
      const { node, delayMs } = fault;
      const how =
        delayMs === 0
          ? 'is back to normal speed'
          : `takes ${formatDuration(delayMs)} longer for each fsync`;
      return changed(
        { diskDelaysMs: { ...faults.diskDelaysMs, [node]: delayMs } },
        `The disk of node ${node} ${how}.`,
      );
    }
    case 'slowMotion':
      return fault.isOn
        ? changed(
            { delayMs: SLOW_MOTION_MS },
            `Slow motion is on: each message is delayed by ${formatDuration(SLOW_MOTION_MS)}.`,
          )
        : changed({ delayMs: 0 }, 'Slow motion is off.');
    case 'reset':
      return { faults: NO_FAULTS, text: 'All faults have been cleared.' };
  }
}

/**
 * Checks that only a minority of clocks is ahead. Nodes trust the time of a majority and timestamps never go back
 * (CLOCK-4), so the wrong time would otherwise stay in the data.
 */
function checkMinority(ahead: readonly number[], nodes: readonly number[]): void {
  if (ahead.length * 2 < nodes.length) return;
  throw new Refusal(
    409,
    'fewer than half of the clocks may be ahead, or stored timestamps would keep the wrong time: ' +
      'reset the other clocks, wait a few seconds, and try again',
  );
}

function namedIn(fault: LastingFault): readonly number[] {
  if ('node' in fault) return [fault.node];
  if ('nodes' in fault) return fault.nodes;
  return 'a' in fault ? [fault.a, fault.b] : [];
}

function linkOf(a: number, b: number): Link {
  return [Math.min(a, b), Math.max(a, b)];
}

function without(nodes: readonly number[], node: number): readonly number[] {
  return nodes.filter((each) => each !== node);
}

function including(nodes: readonly number[], node: number): readonly number[] {
  return [...without(nodes, node), node];
}
