/** Generates docs/reference/metrics.md. */
import { it } from 'vitest';
import { COUNTER_DESCRIPTIONS } from '../../../base/counter-descriptions.ts';
import { BUCKET_BOUNDS_MS } from '../../../base/duration-histogram.ts';
import { ERROR_CLASSES, ERROR_CLASS_NAMES } from '../../../base/error-classes.ts';
import {
  ERRORS_METRIC,
  HISTOGRAMS,
  STATUS_GAUGES,
  metricOf,
} from '../../../src/app/node/metrics.ts';
import { codeBlock, expectPage, list, prose, table } from './page.ts';

/** The text that follows a topic's table. */
const NOTES: Partial<Record<keyof typeof COUNTER_DESCRIPTIONS, string>> = {
  'Raft log': `On a slow disk, first look at the number of \`logSyncs\` per transaction. \`logEntries / logSyncs\` shows
    how many entries share a sync.`,
  'Raft replication': `\`raftAppendEntries / raftAppends\` is the average batch size, and
    \`raftInflightSum / raftAppends\` is the average depth of the pipeline. \`raftAppendBytes / raftAppendEntries\` is
    the network cost of an entry.`,
  'Traffic between nodes':
    '`netMessagesSent / netFramesSent` shows how many messages share a write.',
  'Requests to ranges': 'Each remote request costs a network round trip.',
  'SQL clients': '`sqlAnswerMs / sqlAnswers` is the average response time.',
  'Statements by route': '`EXPLAIN` shows the [route](query-performance.md#routes) of a statement.',
};

function counterSections(): string[] {
  const notes: Readonly<Record<string, string | undefined>> = NOTES;
  return Object.entries(COUNTER_DESCRIPTIONS).flatMap(([topic, descriptions]) => {
    const rows = Object.entries<string>(descriptions).map(([counter, description]) => {
      const { name, type } = metricOf(counter);
      return [`\`${counter}\``, `\`${name}\``, type, description];
    });
    const note = notes[topic];
    return [
      `## ${topic}`,
      table(['in `/status`', 'in `/metrics`', 'type', 'description'], rows),
      ...(note === undefined ? [] : [prose(note)]),
    ];
  });
}

it('docs/reference/metrics.md is up to date', async () => {
  await expectPage('metrics.md', {
    title: 'Metrics',
    source: '`base/counter-descriptions.ts` and `src/app/node/metrics.ts`',
    blocks: [
      prose(`Each node reports its own metrics over HTTP: as JSON under \`counters\` in \`/status\`, and in the
        Prometheus text format at \`/metrics\`.`),
      codeBlock('sh', 'curl -s http://127.0.0.1:7480/metrics | grep quorate_log_syncs_total'),
      list([
        `A counter starts at zero with the process and only increases. Subtract two readings to see what happened
          between them.`,
        'A gauge is a current value. If its name in `/status` ends in `Max`, it is the highest value since the start.',
        'Times are in milliseconds in `/status`, and in seconds in `/metrics`.',
        `A node is the _gateway_ for the statements of its own clients. As the _leader_ of a range, it serves requests
          from all gateways.`,
      ]),
      prose(
        '[Monitor a cluster](../operate/monitor.md) has alert rules, and explains how to find a bottleneck.',
      ),
      '## Node',
      prose('These gauges come from the fields of `/status` outside `counters`.'),
      table(
        ['in `/metrics`', 'description'],
        STATUS_GAUGES.map(([name, help]) => [`\`${name}\``, help]),
      ),
      '## Histograms',
      table(
        ['in `/status`', 'in `/metrics`', 'description'],
        HISTOGRAMS.map(({ name, field, help }) => [`\`histograms.${field}\``, `\`${name}\``, help]),
      ),
      prose(`\`/status\` lists the count in each bucket. The upper bounds are ${BUCKET_BOUNDS_MS.join(', ')} ms, and a
        last bucket takes longer times. Add the buckets of all nodes to compute a percentile for the cluster.`),
      '## Errors',
      prose(`\`${ERRORS_METRIC.name}\` counts the errors sent to SQL clients, including failed logins. \`/status\` has
        the same counts under \`errors\`. An error counts once: under its [SQLSTATE](error-codes.md) if that is listed
        here, and otherwise under its first two characters.`),
      table(
        ['label `class`', 'meaning'],
        ERROR_CLASS_NAMES.toSorted().map((name) => [`\`${name}\``, ERROR_CLASSES[name]]),
      ),
      ...counterSections(),
    ],
  });
});
