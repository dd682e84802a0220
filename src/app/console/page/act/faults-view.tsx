/**
 * The buttons that inject faults into a demo. A button appears pressed as long as the cluster snapshot shows its fault,
 * even if another viewer caused it.
 */
import type { About, Fault } from '../../api.ts';
import type { Link, NodeDetail, ClusterSnapshot } from '../../cluster-snapshot.ts';
import { isCut, linksOf } from '../live/links.ts';
import { Panel } from '../parts/panel.tsx';

const HOUR_MS = 3_600_000;
const SLOW_SYNC_MS = 500;
/** With more links than this, the buttons for individual links are hidden. */
const LINK_BUTTONS_MAX = 21;

interface Props {
  readonly picture: ClusterSnapshot;
  /** The result of the last fault request. */
  readonly outcome: { readonly text: string; readonly isRefused: boolean } | undefined;
  readonly onFaults: (faults: readonly Fault[]) => void;
}

export function FaultsView({ picture: snapshot, outcome, onFaults }: Props) {
  const links = linksOf(snapshot);
  const tools = <button onClick={() => onFaults([{ kind: 'reset' }])}>Clear all faults</button>;
  return (
    <Panel title="Faults" name="faults" tools={tools}>
      {snapshot.nodes.map((node) => (
        <div key={node.id} class="fault-row" role="group" aria-label={`Node ${node.id}`}>
          <b>Node {node.id}</b>
          {switchesOf(node, snapshot).map(({ words, isOn, on, off }, i) => (
            <button key={i} aria-pressed={isOn} onClick={() => onFaults(isOn ? off : [on])}>
              {words}
            </button>
          ))}
        </div>
      ))}
      {links.length > 0 && links.length <= LINK_BUTTONS_MAX && (
        <div class="fault-row" role="group" aria-label="Cut a network link">
          <b>Cut</b>
          <div class="tools">
            {links.map((link) => (
              <button
                key={link.join()}
                aria-pressed={isCut(snapshot, link)}
                onClick={() => onFaults([toggleOf(snapshot, link)])}
              >
                {link.join('–')}
              </button>
            ))}
          </div>
        </div>
      )}
      <p class={outcome?.isRefused === true ? 'outcome bad' : 'outcome faint'} role="status">
        {outcome?.text ?? 'Press a button again to undo its fault.'}
      </p>
    </Panel>
  );
}

export function toggleOf(snapshot: ClusterSnapshot, link: Link): Fault {
  return { kind: isCut(snapshot, link) ? 'mend' : 'cut', a: link[0], b: link[1] };
}

interface Switch {
  readonly words: string;
  readonly isOn: boolean;
  readonly on: Fault;
  readonly off: readonly Fault[];
}

function switchesOf(
  { id: node, state, clockOffsetMs, diskDelayMs }: NodeDetail,
  snapshot: ClusterSnapshot,
): Switch[] {
  const own = linksOf(snapshot).filter((link) => link.includes(node));
  return [
    {
      words: 'isolate',
      isOn: own.length > 0 && own.every((link) => isCut(snapshot, link)),
      on: { kind: 'cutOff', nodes: [node] },
      off: own.map(([a, b]) => ({ kind: 'mend', a, b })),
    },
    {
      words: 'pause',
      isOn: state === 'paused',
      on: { kind: 'pause', node },
      off: [{ kind: 'resume', node }],
    },
    {
      words: state === 'down' ? 'restart' : 'kill',
      isOn: state === 'down',
      on: { kind: 'kill', node },
      off: [{ kind: 'restart', node }],
    },
    {
      words: 'clock +1 h',
      isOn: clockOffsetMs > HOUR_MS / 2,
      on: { kind: 'clock', node, offsetMs: HOUR_MS },
      off: [{ kind: 'clock', node, offsetMs: 0 }],
    },
    {
      words: 'slow disk',
      isOn: diskDelayMs > 0,
      on: { kind: 'disk', node, delayMs: SLOW_SYNC_MS },
      off: [{ kind: 'disk', node, delayMs: 0 }],
    },
  ];
}

/** Replaces the fault buttons where they are unavailable, and tells the user where to find them. */
export function NoFaultsView({ about: { demoPort } }: { about: About }) {
  const address = `${location.protocol}//${location.hostname}:${demoPort ?? ''}/console/`;
  return (
    <Panel title="Faults" name="faults">
      {demoPort === undefined ? (
        <p class="empty">
          Fault injection is disabled because this cluster may hold real data. Run{' '}
          <code>quorate demo</code> to try faults, slow motion and the guided tour.
        </p>
      ) : (
        <p class="empty">
          This page is served by a node, and would go down with that node. For faults, slow motion
          and the guided tour, open <a href={address}>the demo’s own console</a>.
        </p>
      )}
    </Panel>
  );
}
