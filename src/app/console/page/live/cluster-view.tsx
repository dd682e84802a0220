/**
 * The cluster diagram: nodes, network links, and the Raft messages of the selected range. Screen readers get a text
 * description.
 */
import type { ComponentChildren } from 'preact';
import { useMemo } from 'preact/hooks';
import type { Link, ClusterSnapshot, RangeDetail } from '../../cluster-snapshot.ts';
import { Panel } from '../parts/panel.tsx';
import type { Layout } from './geometry.ts';
import { between, layoutOf, segmentBetween } from './geometry.ts';
import type { LinkState } from './links.ts';
import { linksOf, stateOfLink } from './links.ts';
import { FlyingMessages, MessageLegend, StillMessages } from './messages.tsx';
import { NodeCard, problemsOf, roleLabelOf } from './node-card.tsx';

/** With more nodes than this, only the links that are not working are drawn. */
const NODES_LINKED_MAX = 9;

interface Props {
  readonly picture: ClusterSnapshot;
  readonly range: RangeDetail | undefined;
  readonly isMoving: boolean;
  readonly onLink: ((link: Link) => void) | undefined;
  readonly tools: ComponentChildren;
}

export function ClusterView({ picture: snapshot, range, isMoving, onLink, tools }: Props) {
  const layout = layoutOf(snapshot.nodes.map(({ id }) => id));
  const links = linksOf(snapshot)
    .map((link) => ({ link, state: stateOfLink(snapshot, link) }))
    .filter(({ state }) => state !== 'open' || snapshot.nodes.length <= NODES_LINKED_MAX);
  const replicaAt = (id: number) => range?.replicas.find(({ node }) => node === id);
  const messages = useMemo(
    () => snapshot.messages.filter((message) => message.range === range?.id),
    [snapshot, range],
  );
  const Messages = isMoving ? FlyingMessages : StillMessages;
  const inWords = [
    ...snapshot.nodes.map((node) =>
      [`Node ${node.id}: ${roleLabelOf(node, replicaAt(node.id))}`, ...problemsOf(node)].join(', '),
    ),
    ...links.flatMap(({ link, state }) =>
      state === 'open' ? [] : [`Link ${link.join(' to ')}: ${state}`],
    ),
  ];
  return (
    <Panel
      title={range === undefined ? 'Nodes' : `Nodes · range ${range.id}`}
      name="cluster"
      tools={tools}
    >
      <svg class="drawing" viewBox={layout.viewBox} role="img" aria-label={inWords.join('. ')}>
        {links.map(({ link, state }) => (
          <LinkLine key={link.join()} link={link} state={state} layout={layout} onLink={onLink} />
        ))}
        {snapshot.nodes.map((node) => {
          const at = layout.places.get(node.id);
          return at && <NodeCard key={node.id} node={node} replica={replicaAt(node.id)} at={at} />;
        })}
        <Messages messages={messages} delayMs={snapshot.delayMs} layout={layout} />
      </svg>
      <MessageLegend />
    </Panel>
  );
}

interface LinkProps extends Pick<Props, 'onLink'> {
  readonly link: Link;
  readonly state: LinkState;
  readonly layout: Layout;
}

function LinkLine({ link, state, layout, onLink }: LinkProps) {
  const [a, b] = link.map((id) => layout.places.get(id));
  if (a === undefined || b === undefined) return null;
  const [from, to] = segmentBetween(a, b);
  const middle = between(from, to, 0.5);
  const line = `M${from.x} ${from.y}L${to.x} ${to.y}`;
  return (
    <g class={`link ${state}`}>
      <path class="wire" d={line} />
      {state === 'cut' && <path class="cross" d={`M${middle.x - 4} ${middle.y - 4}l8 8m0-8-8 8`} />}
      {onLink && (
        <path class="handle" d={line} onClick={() => onLink(link)}>
          <title>{`${state === 'cut' ? 'Restore' : 'Cut'} network link ${link.join('–')}`}</title>
        </path>
      )}
    </g>
  );
}
