/** Renders a snapshot of a running or simulated cluster. It makes no requests. */
import type { ComponentChildren } from 'preact';
import type { Link, ClusterSnapshot } from '../../cluster-snapshot.ts';
import { Panel } from '../parts/panel.tsx';
import { ClusterView } from './cluster-view.tsx';
import { LogLegend, LogView } from './log-view.tsx';
import { RangeList } from './range-list.tsx';
import { DescriptionsView } from './descriptions-view.tsx';
import type { Owners } from './transactions-view.tsx';
import { TransactionsView } from './transactions-view.tsx';

interface Props {
  readonly picture: ClusterSnapshot;
  /**
   * The ranges whose logs are shown. The diagram shows the first of them. If empty, the first range with details is
   * used.
   */
  readonly chosen?: readonly number[];
  /** If omitted, the range list is hidden. */
  readonly onChoose?: (ranges: readonly number[]) => void;
  /** If true, messages are animated instead of drawn at their current position. */
  readonly isMoving?: boolean;
  readonly onLink?: ((link: Link) => void) | undefined;
  readonly owners?: Owners | undefined;
  /** Controls shown in the heading of the Nodes panel. */
  readonly nodeTools?: ComponentChildren;
  readonly underNodes?: ComponentChildren;
  readonly overLogs?: ComponentChildren;
  readonly underLogs?: ComponentChildren;
}

export function SnapshotView(props: Props) {
  const { picture: snapshot, chosen = [], onChoose, isMoving = false, onLink } = props;
  const found = chosen.flatMap((id) => snapshot.details.filter((range) => range.id === id));
  const shown = found.length > 0 ? found : snapshot.details.slice(0, 1);
  const marked = chosen.length > 0 ? chosen : shown.map(({ id }) => id);
  return (
    <div class="picture">
      <DescriptionsView sentences={snapshot.sentences} />
      <div class="column">
        <ClusterView
          picture={snapshot}
          range={shown[0]}
          isMoving={isMoving}
          onLink={onLink}
          tools={props.nodeTools}
        />
        {props.underNodes}
        {onChoose && <RangeList picture={snapshot} chosen={marked} onChoose={onChoose} />}
      </div>
      <div class="column">
        {props.overLogs}
        <Panel title="Raft logs" name="logs" tools={<LogLegend />}>
          {shown.map((range) => (
            <LogView key={range.id} range={range} nodes={snapshot.nodes} />
          ))}
          {shown.length === 0 && <p class="empty">No replica of this range is responding.</p>}
        </Panel>
        <TransactionsView
          transactions={snapshot.transactions}
          nodes={snapshot.nodes}
          owners={props.owners}
        />
        {props.underLogs}
      </div>
    </div>
  );
}
