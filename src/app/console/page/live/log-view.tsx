/**
 * Shows the tail of a range's Raft log on each replica, aligned by index. An entry is yellow and dashed until that
 * replica knows it is committed, and then green and solid.
 */
import type {
  EntryDetail,
  NodeDetail,
  RangeDetail,
  ReplicaDetail,
} from '../../cluster-snapshot.ts';
import { formatMs } from '../parts/format.ts';
import { roleLabelOf } from './node-card.tsx';

const COLUMNS = 12;
/** The number of columns on a narrow screen. */
const COLUMNS_FEW = 6;

/** `differs` means that the leader has a different entry at the same index. */
type EntryState = 'written' | 'committed' | 'applied' | 'differs';

const STATE_WORDS: Readonly<Record<EntryState, string>> = {
  written: 'uncommitted',
  committed: 'committed',
  applied: 'applied',
  differs: 'conflicting',
};

/** Describes an entry that the replica has dropped from memory, because a checkpoint or snapshot has its effect. */
const COMPACTED = 'an old entry, compacted after it was applied';

type Labels = readonly [name: string, short: string];

/**
 * Maps the API's entry kinds to a name for the tooltip and an abbreviation that fits a cell. The abbreviations avoid
 * the word "commit", which could be mistaken for the entry being committed in Raft.
 */
const ENTRY_LABELS: Readonly<Record<string, Labels>> = {
  commit: ['single-range write', 'write'],
  'part of a commit': ['staged writes of a large transaction', 'stage'],
  vote: ['prepare record', 'prep'],
  'new leader': ['no-op of a new leader', 'no-op'],
  'hand-over': ['leadership transfer', 'xfer'],
  'time for reads': ['read ceiling', 'ceil'],
  tidying: ['garbage collection', 'gc'],
  'other replicas': ['change of replicas', 'config'],
  'step of a merge': ['step of a range merge', 'merge'],
};

/** Kinds of entries that are dimmed once committed, so that the entries of transactions stand out. */
const BOOKKEEPING = ['time for reads', 'tidying', 'other replicas'];

interface Props {
  readonly range: RangeDetail;
  readonly nodes: readonly NodeDetail[];
}

export function LogView({ range, nodes }: Props) {
  const holders = nodes
    .map((node) => ({ node, replica: range.replicas.find((each) => each.node === node.id) }))
    .filter(({ node, replica }) => replica !== undefined || range.voters.includes(node.id));
  const [leader] = holders
    .flatMap(({ node, replica }) =>
      node.state === 'up' && replica?.role === 'leader' ? [replica] : [],
    )
    .sort((a, b) => b.term - a.term);
  const last = Math.max(1, ...range.replicas.map(({ lastIndex }) => lastIndex));
  const oldest = Math.min(last, ...range.replicas.flatMap(({ log }) => log[0]?.index ?? []));
  const first = Math.max(oldest, last - COLUMNS + 1);
  const firstOfFew = Math.max(first, last - COLUMNS_FEW + 1);
  const columns = Array.from({ length: COLUMNS }, (_, i) => {
    const index = first + i;
    const isAmongFew = index >= firstOfFew && index < firstOfFew + COLUMNS_FEW;
    return { index, name: isAmongFew ? 'slot' : 'slot wide-only' };
  });
  // Long indexes are shortened to their last three digits.
  const label = (index: number): string =>
    last < 10_000 ? `${index}` : `…${`${index}`.slice(-3)}`;
  return (
    <table class="log" data-range={range.id}>
      <caption>
        <b>Range {range.id}</b> <bdi>{range.name}</bdi>
        {leader?.isQuiet === true && (
          <span class="faint"> · quiescent (idle, heartbeats are coalesced)</span>
        )}
      </caption>
      <thead>
        <tr>
          <th class="replica">index</th>
          {columns.map(({ index, name }) => (
            <th key={index} class={index > last ? `${name} ahead` : name} scope="col">
              {label(index)}
            </th>
          ))}
          <th class="mark">commit</th>
          <th class="mark wide-only">applied</th>
        </tr>
      </thead>
      <tbody>
        {holders.map(({ node, replica }) => (
          <tr
            key={node.id}
            class={node.state === 'up' ? replica?.role : 'away'}
            data-node={node.id}
          >
            <th class="replica" scope="row">
              <b>Node {node.id}</b> {roleLabelOf(node, replica)}
              <small>{replica && describeTerm(replica, node.state === 'up')}</small>
            </th>
            {columns.map(({ index, name }) => (
              <td key={index} class={name}>
                {replica && (
                  <Slot index={index} replica={replica} leader={leader} replicas={range.replicas} />
                )}
              </td>
            ))}
            <td class="mark">{replica?.commitIndex}</td>
            <td class="mark wide-only">{replica?.appliedIndex}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function entryAt(replica: ReplicaDetail | undefined, index: number): EntryDetail | undefined {
  return replica?.log.find((entry) => entry.index === index);
}

function describeTerm({ node, term, role, vote, leaseMs }: ReplicaDetail, isUp: boolean): string {
  if (!isUp) return `term ${term} · last known state`;
  if (role === 'leader') return `term ${term}${leaseMs > 0 ? ` · lease ${formatMs(leaseMs)}` : ''}`;
  if (vote === undefined) return `term ${term}`;
  return `term ${term} · voted for ${vote === node ? 'itself' : vote}`;
}

function stateOf(
  { index, term }: EntryDetail,
  replica: ReplicaDetail,
  leader: ReplicaDetail | undefined,
): EntryState {
  if (index <= replica.commitIndex) return index <= replica.appliedIndex ? 'applied' : 'committed';
  if (leader === undefined || leader.term < replica.term) return 'written';
  return (entryAt(leader, index)?.term ?? term) === term ? 'written' : 'differs';
}

interface SlotProps {
  readonly index: number;
  readonly replica: ReplicaDetail;
  readonly leader: ReplicaDetail | undefined;
  readonly replicas: readonly ReplicaDetail[];
}

/** A replica knows only the term of its last compacted entry. A log with the same index and term has its contents. */
function described(
  entry: EntryDetail | undefined,
  replicas: readonly ReplicaDetail[],
): EntryDetail | undefined {
  if (entry?.words !== 'entry') return entry;
  const copies = replicas.flatMap((other) => entryAt(other, entry.index) ?? []);
  return copies.find(({ term, words }) => term === entry.term && words !== 'entry') ?? entry;
}

function Slot({ index, replica, leader, replicas }: SlotProps) {
  const entry = described(entryAt(replica, index), replicas);
  if (entry !== undefined && (entry.words !== 'entry' || index > replica.appliedIndex))
    return <Entry key={entry.term} entry={entry} state={stateOf(entry, replica, leader)} />;
  if (index > replica.lastIndex) return null;
  return (
    <span
      class="entry compacted"
      role="img"
      aria-label={COMPACTED}
      title={`${index}: ${COMPACTED}`}
    >
      <small>old</small>
    </span>
  );
}

function Entry({ entry, state }: { entry: EntryDetail; state: EntryState }) {
  const [name, short] = labelsOf(entry.words);
  const text = `${name}, term ${entry.term}, ${STATE_WORDS[state]}`;
  const style = `entry ${state}${BOOKKEEPING.includes(entry.words) ? ' minor' : ''}`;
  return (
    <span class={style} role="img" aria-label={text} title={`${entry.index}: ${text}`}>
      <b>t{entry.term}</b>
      <small>{short}</small>
    </span>
  );
}

function labelsOf(words: string): Labels {
  return ENTRY_LABELS[words] ?? [words, words.startsWith('decision') ? 'decide' : words];
}

export function LogLegend() {
  return (
    <p class="legend" aria-hidden="true">
      {Object.entries(STATE_WORDS).map(([state, words]) => (
        <span key={state}>
          <i class={`entry ${state}`} />
          {words}
        </span>
      ))}
      <span>
        <i class="entry compacted" />
        old (compacted)
      </span>
      <span>· = no entry yet</span>
      <span>t2 = term 2</span>
      <span>ceil = reserves timestamps for reads</span>
      <span>gc = garbage collection</span>
    </p>
  );
}
