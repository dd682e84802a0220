/**
 * `quorate status`: prints a verdict, and then the nodes, tables and ranges of a cluster. Scripts parse the lines that
 * begin with `node` and `range`, and count words such as `serving`, so other lines avoid them.
 */
import process from 'node:process';
import type { Finding } from '../../../app/admin/findings.ts';
import type { NodeStatus } from '../../../app/admin/status.ts';
import { upgradeProgressOf } from '../../../app/admin/upgrade-progress.ts';
import { formatSize } from '../../../app/node/memory-shares.ts';
import { formatTime } from '../../../../base/env/node/net/certificate-files.ts';
import type { STATUS_FLAGS } from '../../cli/client-commands.ts';
import type { FlagValues } from '../../../app/flags/definition.ts';
import type { ListedRange, RangeNames } from './range-list.ts';
import { listRanges, rangeLine, readRangeNames, tableLines } from './range-list.ts';
import type { Survey } from './survey.ts';
import {
  assess,
  counted,
  findingLine,
  printJson,
  printLines,
  verdictLine,
  withStatusSource,
} from './verdict.ts';

type Flags = FlagValues<typeof STATUS_FLAGS>;
type SurveyedNode = Survey['nodes'][number];

const TABLES_SHOWN = 20;
/** With more ranges than this, a terminal shows only the summary by table. */
const RANGES_SHOWN = 40;

export function runStatus(flags: Flags): Promise<number> {
  return withStatusSource(flags, async (source) => {
    const survey = await source.survey();
    const { nodes } = survey;
    const assessment = assess(survey);
    const { verdict, findings } = assessment;
    const wantsNames =
      (verdict === 'healthy' || verdict === 'degraded') && (flags.json || !flags.why);
    const client = wantsNames ? await source.sql() : undefined;
    const names = client && (await readRangeNames(client));
    const ranges = listRanges(
      nodes.flatMap(({ status }) => status ?? []),
      names,
    );
    if (flags.json) {
      const shown = flags.why ? ranges.filter(({ why }) => why !== undefined) : ranges;
      printJson({ ...assessment, nodes: nodes.map(nodeJson), ranges: shown.map(rangeJson) });
    } else {
      printLines([
        verdictLine(assessment),
        ...findings.filter((each) => !isShownWithNode(each, nodes)).map(findingLine),
        ...upgradeLines(nodes),
        ...nodes.flatMap(nodeLines),
        ...(flags.why ? whyLines(ranges) : rangeSection(ranges, names, flags)),
      ]);
    }
    return nodes.length > 0 && nodes.every(({ status }) => status?.isReady === true) ? 0 : 1;
  });
}

function isShownWithNode({ id, node, text }: Finding, nodes: readonly SurveyedNode[]): boolean {
  if (id === 'node-warning' || id === 'node-not-ready')
    return nodes.some(({ status }) => status?.nodeId === node);
  return id === 'node-down' && nodes.some(({ address }) => text.startsWith(`${address} `));
}

function upgradeLines(nodes: readonly SurveyedNode[]): readonly string[] {
  const progress = upgradeProgressOf(nodes);
  if (progress === undefined || progress.phase === 'finalized') return [];
  const returns = progress.nodes.flatMap(({ nodeId, canReturnTo }) =>
    canReturnTo === null ? [] : `  node ${nodeId} can return to version ${canReturnTo}`,
  );
  return [progress.summary, ...returns];
}

function nodeLines({ address, host: knownHost, status, problem }: SurveyedNode): readonly string[] {
  if (status === undefined) return [`${address}  ${problem}`];
  const { nodeId, isReady, sqlPort, etcdPort, clientCount, ranges, certificatesExpireMs } = status;
  const host = knownHost ?? status.host;
  const { etcdConnectionsNow: connections = 0, etcdWatchersNow: watches = 0 } = status.counters;
  const details = [
    etcdPort === undefined
      ? undefined
      : `etcd ${host}:${etcdPort}  connections ${connections}  watches ${watches}`,
    status.locality === undefined ? undefined : `locality ${status.locality}`,
    status.whyNotReady ?? status.waitsFor,
    certificatesExpireMs === undefined
      ? undefined
      : `certificates until ${formatTime(certificatesExpireMs)}`,
    ...status.warnings,
  ];
  return [
    `node ${nodeId}  ${isReady ? 'serving' : 'not ready'}  sql ${host}:${sqlPort}  clients ${clientCount}  ` +
      `ranges ${ranges.length}  leads ${leaderCount(status)}  ` +
      `rss ${formatSize(status.rssBytes)} of ${formatSize(status.memory.budgetBytes)}${versionsOf(status)}`,
    ...details.flatMap((detail) => (detail === undefined ? [] : `  ${detail}`)),
  ];
}

function leaderCount({ ranges }: NodeStatus): number {
  return ranges.filter(({ isLeader }) => isLeader).length;
}

function versionsOf({ packageVersion, version, clusterVersion }: NodeStatus): string {
  return `  version ${version}  cluster version ${clusterVersion}  quorate ${packageVersion}`;
}

function whyLines(ranges: readonly ListedRange[]): readonly string[] {
  const lines = ranges.flatMap(({ status, why }) =>
    why === undefined ? [] : `range ${status.rangeId}  ${why}`,
  );
  return lines.length === 0 ? ['no range has a change in progress or blocked'] : lines;
}

/** A pipe gets every range, because scripts count them. */
function rangeSection(
  ranges: readonly ListedRange[],
  names: RangeNames | undefined,
  { all, summary }: Flags,
): readonly string[] {
  const tables = tableLines(ranges);
  const shownTables = all ? tables : tables.slice(0, TABLES_SHOWN);
  const led = ranges.filter(({ leader }) => leader !== undefined);
  const isLong = process.stdout.isTTY && led.length > RANGES_SHOWN;
  const shownRanges = summary || (isLong && !all) ? [] : led;
  const omitted = [
    ...(shownTables.length < tables.length
      ? [counted(tables.length - shownTables.length, 'more table')]
      : []),
    ...(shownRanges.length < led.length ? [counted(led.length, 'range')] : []),
  ];
  return [
    ...shownTables,
    ...(omitted.length === 0 ? [] : [`not shown: ${omitted.join(' and ')}; --all lists them`]),
    ...shownRanges.map((range) => rangeLine(range, names)),
  ];
}

function nodeJson({ address, host, nodeId, status, problem }: SurveyedNode): object {
  if (status === undefined) return { nodeId: nodeId ?? null, address, isReady: false, problem };
  const { isReady, waitsFor, sqlPort, locality, version, clusterVersion, clientCount } = status;
  return {
    nodeId: status.nodeId,
    address,
    isReady,
    whyNotReady: status.whyNotReady,
    waitsFor,
    host: host ?? status.host,
    sqlPort,
    locality,
    version,
    clusterVersion,
    packageVersion: status.packageVersion,
    storedFormat: status.storedFormat,
    clientCount,
    rangeCount: status.ranges.length,
    leaderCount: leaderCount(status),
    rssBytes: status.rssBytes,
    memoryBudgetBytes: status.memory.budgetBytes,
    warnings: status.warnings,
  };
}

function rangeJson({ status, leader, why, tables }: ListedRange): object {
  const { rangeId, voters, term, appliedIndex } = status;
  return { rangeId, leader: leader ?? null, voters, term, appliedIndex, why, tables };
}
