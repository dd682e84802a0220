/**
 * Formats a replay for a terminal. Each step prints its description, followed by the logs and table rows that have
 * changed.
 */
import type { ClusterSnapshot, ReplicaDetail } from '../../console/cluster-snapshot.ts';
import type { Replay, ReplayStep } from '../../console/replay.ts';

const WIDTH = 100;
const LEGEND =
  '7@2 is the log entry with index 7 and term 2. The bar (|) marks the node’s commit index: the entries ' +
  'before it are committed. Each step shows only what has changed.';

export function replayText({ title, about, steps }: Replay): string {
  const paragraphs = steps.map((step, i) => {
    const before = steps[i - 1];
    const known = new Set(before === undefined ? [] : linesOf(before));
    const lines = linesOf(step).filter((line) => !known.has(line));
    const head = wrapped(`${i + 1}. ${step.caption}`);
    return [head, ...lines.map((line) => `      ${line}`)].join('\n');
  });
  return `${[title, ...about.map(wrapped), wrapped(LEGEND), ...paragraphs].join('\n\n')}\n`;
}

function linesOf({ picture: snapshot, boards }: ReplayStep): string[] {
  const logs = snapshot.details.flatMap(({ id, replicas }) => {
    const range = snapshot.details.length > 1 ? `range ${id}, ` : '';
    return replicas.map((replica) => range + replicaLine(replica, snapshot));
  });
  const cells = boards.flatMap(({ rows, columns }) => rows.map((row) => rowLine(row, columns)));
  return [...logs, ...cells];
}

function replicaLine(replica: ReplicaDetail, { nodes }: ClusterSnapshot): string {
  const { node, role, term, log, commitIndex } = replica;
  const state = nodes.find(({ id }) => id === node)?.state ?? 'up';
  const entries = log.map((entry) => `${entry.index}@${entry.term}`);
  entries.splice(log.filter(({ index }) => index <= commitIndex).length, 0, '|');
  const head = `node ${node}, ${state === 'up' ? role : state}, term ${term}:`;
  return `${head.padEnd(30)}${entries.join(' ')}`;
}

/**
 * Formats a table row as one line. The first column is never labeled, and the second is labeled only in tables of more
 * than three columns.
 */
function rowLine([first = '', ...rest]: readonly string[], columns: readonly string[]): string {
  const cells = rest.flatMap((cell, i) => {
    if (cell === '') return [];
    return i === 0 && rest.length <= 2 ? cell : `${columns[i + 1]?.toLowerCase() ?? ''}: ${cell}`;
  });
  return `${first}: ${cells.join('; ') || 'nothing yet'}`;
}

function wrapped(text: string): string {
  return text.replace(new RegExp(`(?=.{${WIDTH + 1}})(.{1,${WIDTH}}) `, 'g'), '$1\n');
}
