/**
 * The list in which the user selects ranges. It is virtualized: only the rows near the visible area are rendered, so a
 * thousand ranges cost as little as ten.
 */
import { useEffect, useId, useRef, useState } from 'preact/hooks';
import type { ClusterSnapshot, RangeBrief } from '../../cluster-snapshot.ts';
import { counted } from '../parts/format.ts';
import { Panel } from '../parts/panel.tsx';

/** Must match the row height in the style sheet. */
const ROW_PX = 26;
const ROWS_IN_SIGHT = 8;
const CHOSEN_MAX = 4;

const STEPS: Readonly<Record<string, number>> = {
  ArrowDown: 1,
  ArrowUp: -1,
  PageDown: ROWS_IN_SIGHT,
  PageUp: -ROWS_IN_SIGHT,
  End: Infinity,
  Home: -Infinity,
};

interface Props {
  readonly picture: ClusterSnapshot;
  readonly chosen: readonly number[];
  readonly onChoose: (ranges: readonly number[]) => void;
}

export function RangeList({ picture: snapshot, chosen, onChoose }: Props) {
  const [filter, setFilter] = useState('');
  const [scrolledPx, setScrolledPx] = useState(0);
  const box = useRef<HTMLDivElement>(null);
  const prefix = useId();
  const wanted = filter.trim().toLowerCase();
  const ranges = snapshot.ranges.filter(
    ({ id, name }) => `${id}` === wanted || name.toLowerCase().includes(wanted),
  );
  const current = ranges.findIndex(({ id }) => id === chosen.at(-1));
  const first = Math.max(
    0,
    Math.min(Math.floor(scrolledPx / ROW_PX), ranges.length) - ROWS_IN_SIGHT,
  );
  const drawn = ranges.slice(first, first + 3 * ROWS_IN_SIGHT);
  const active = drawn[current - first];

  useEffect(() => {
    if (box.current === null || current < 0) return;
    const least = (current + 1 - ROWS_IN_SIGHT) * ROW_PX;
    box.current.scrollTop = Math.min(Math.max(box.current.scrollTop, least), current * ROW_PX);
  }, [chosen.at(-1), current < 0]);

  const choose = (id: number, isAdded: boolean): void => {
    const others = isAdded ? chosen.filter((each) => each !== id) : [];
    onChoose([...others, id].slice(-CHOSEN_MAX));
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const step = STEPS[event.key];
    if (step === undefined) return;
    event.preventDefault();
    const next = ranges[Math.max(0, Math.min(current + step, ranges.length - 1))];
    if (next !== undefined) choose(next.id, event.shiftKey);
  };
  const search = (
    <input
      type="search"
      aria-label="Filter ranges by table name or range id"
      placeholder={`Filter ${counted(snapshot.rangeCount, 'range')}`}
      value={filter}
      onInput={(event) => setFilter(event.currentTarget.value)}
    />
  );
  return (
    <Panel title="Ranges" name="ranges" tools={search}>
      <div class="range-row heads" aria-hidden="true">
        <span>id</span>
        <span>holds</span>
        <span>leader</span>
        <span>term</span>
        <span>commit</span>
      </div>
      <div
        ref={box}
        class="range-box"
        role="listbox"
        aria-label="Ranges (hold Shift to select several)"
        aria-multiselectable="true"
        aria-activedescendant={active && `${prefix}-${active.id}`}
        tabIndex={0}
        hidden={ranges.length === 0}
        onKeyDown={onKeyDown}
        onScroll={(event) => setScrolledPx(event.currentTarget.scrollTop)}
      >
        <div style={{ height: `${ranges.length * ROW_PX}px`, paddingTop: `${first * ROW_PX}px` }}>
          {drawn.map((range, i) => (
            <div
              key={range.id}
              id={`${prefix}-${range.id}`}
              class="range-row"
              role="option"
              aria-selected={chosen.includes(range.id)}
              aria-posinset={first + i + 1}
              aria-setsize={ranges.length}
              onClick={(event) => choose(range.id, event.shiftKey)}
            >
              <RangeCells range={range} nodes={snapshot.nodes} />
            </div>
          ))}
        </div>
      </div>
      {ranges.length === 0 && <p class="empty">No ranges match the filter.</p>}
      {snapshot.ranges.length < snapshot.rangeCount && (
        <p class="empty">
          Showing the first {snapshot.ranges.length} ranges. Run SHOW RANGES to list all of them.
        </p>
      )}
    </Panel>
  );
}

function RangeCells({ range, nodes }: { range: RangeBrief; nodes: ClusterSnapshot['nodes'] }) {
  const isAnySilent = (): boolean =>
    nodes.some(({ id, state }) => state === 'unknown' && range.voters.includes(id));
  const open = range.lastIndex - range.commitIndex;
  return (
    <>
      <span>
        <i class="unseen">Range </i>
        {range.id}
      </span>
      <span title={`${range.name}, on nodes ${range.voters.join(', ')}`}>{range.name}</span>
      <span class={range.leader === undefined ? 'bad' : ''}>
        <i class="unseen">leader </i>
        {range.leader ?? (isAnySilent() ? '?' : 'none')}
      </span>
      <span>
        <i class="unseen">term </i>
        {range.term}
      </span>
      <span>
        <i class="unseen">commit </i>
        {open > 0 && <mark title="Uncommitted log entries">+{open}</mark>} {range.commitIndex}
      </span>
    </>
  );
}
