/**
 * `quorate recover`: restores service after a range has permanently lost its majority, using the replicas that remain.
 * All surviving nodes must be stopped.
 *
 * The first run is a dry run. It prints what may be lost, and a token that identifies the state it has seen. A second
 * run with that token performs the recovery. If the survivors are on several hosts, the operator carries the collected
 * state between them in the `--plan` file.
 */
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { nodeIn } from '../../../cluster/membership/membership-record.ts';
import type { RecoveryPlan } from '../../../cluster/recover/plan.ts';
import { newestMembership, planRecovery } from '../../../cluster/recover/plan.ts';
import { must } from '../../../base/assert.ts';
import { QuorateError } from '../../../base/errors.ts';
import { spansOverlap } from '../../../base/span.ts';
import { CATALOG_SPAN } from '../../../base/kv/keyspace.ts';
import { decodeCheckedJson, encodeCheckedJson } from '../../app/node/checked-json.ts';
import { ConfigError } from '../../app/node/config.ts';
import { addressOf, membersOf } from '../../app/node/members.ts';
import { queryMembers } from '../../app/host/join/query-members.ts';
import type { DirectoryLock } from '../../app/host/directory/directory-lock.ts';
import { lockDirectory } from '../../app/host/directory/directory-lock.ts';
import type { NodeDirectory } from '../../app/host/directory/host-nodes.ts';
import { membersIn, nodeDirsIn } from '../../app/host/directory/host-nodes.ts';
import { openCertificates } from '../../app/host/join/join.ts';
import { readConfig, recoveryFileOf, replaceFile } from '../../app/host/directory/node-file.ts';
import type { NodeSurvey } from '../../app/host/recovery/recover-directory.ts';
import {
  backupDirIn,
  isBuilt,
  isRecovered,
  recoverDirectory,
  surveyDirectory,
} from '../../app/host/recovery/recover-directory.ts';
import { recoveryReport } from '../../app/host/recovery/recovery-report.ts';
import type { RecoverFlags } from '../cli/cluster-commands.ts';

/** Must differ from the length of a directory id, because `mayPredateChecksums` tells them apart by that. */
const TOKEN_CHARACTERS = 12;
const AFTERWARDS =
  'Start the survivors once all of them are recovered. Every range has only one replica until it is replicated again, so add nodes.';

export async function runRecover(values: RecoverFlags): Promise<number> {
  const given = values.data.map((dir) => path.resolve(dir));
  const survivors = given.flatMap(survivorsIn);
  const file = values.plan === undefined ? undefined : path.resolve(values.plan);
  const locks: DirectoryLock[] = [];
  try {
    for (const dir of new Set([...given, ...survivors.map((each) => each.dir)])) {
      const lock = await lockDirectory(dir);
      if (lock === undefined)
        throw new ConfigError(`a process is running on ${dir}: stop it first`);
      locks.push(lock);
    }
    if (values.confirm === undefined) await dryRun(survivors, file);
    else await recover(survivors, file, values.confirm);
  } finally {
    for (const lock of locks) await lock.release();
  }
  return 0;
}

function survivorsIn(dir: string): readonly NodeDirectory[] {
  // Throws for a damaged `node.json`: a recovery without that node could give up writes that it holds.
  for (const nodeDir of nodeDirsIn(dir)) readConfig(nodeDir);
  const members = membersIn(dir);
  if (members.length === 0) throw new ConfigError(`${dir} does not contain a cluster member`);
  return members;
}

async function dryRun(
  survivors: readonly NodeDirectory[],
  file: string | undefined,
): Promise<void> {
  const begun = begunIn(survivors);
  if (begun !== undefined) {
    throw new ConfigError(`a recovery was interrupted: finish it with --confirm ${tokenOf(begun)}`);
  }
  const carried = file !== undefined && fs.existsSync(file) ? readSurveys(file) : [];
  const others = carried.filter(
    ({ node }) => !survivors.some(({ config }) => config.nodeId === node),
  );
  const surveys = [...others, ...(await surveyAll(survivors))];
  checkTogether(surveys);
  if (file !== undefined) writeSurveys(file, surveys);
  const plan = planRecovery(surveys);
  const tables = Object.fromEntries(surveys.flatMap((each) => Object.entries(each.tables)));
  for (const line of recoveryReport(plan, tables)) print(line);
  print(
    file === undefined
      ? 'If a "lost" node still has its data, add it with another --data. If it is on another host, use --plan FILE.'
      : `If other hosts have survivors, copy ${file} to each in turn and run this command there.`,
  );
  await checkPlan(plan, must(survivors[0]));
  const where = file === undefined ? '' : ' on every host, using the plan file from the last host';
  print(
    `Nothing has been changed. To recover with the remaining data${where}, add --confirm ${tokenOf(surveys)}`,
  );
}

async function recover(
  survivors: readonly NodeDirectory[],
  file: string | undefined,
  token: string,
): Promise<void> {
  const begun = begunIn(survivors);
  if (begun === undefined && survivors.every(({ dir }) => isRecovered(dir, token))) {
    print(`This recovery is already complete on this host. ${AFTERWARDS}`);
    return;
  }
  const earlier = begun ?? (file === undefined ? undefined : readSurveys(file));
  const surveys = earlier ?? (await surveyAll(survivors));
  if (tokenOf(surveys) !== token) {
    throw new ConfigError(
      `token ${token} does not match the current state: use the same --data and --plan, or repeat the dry run without --confirm`,
    );
  }
  const plan = planRecovery(surveys);
  await checkPlan(plan, must(survivors[0]));
  const due = survivors.filter(({ dir }) => !isRecovered(dir, token));
  for (const survivor of due) {
    if (earlier !== undefined && !isBuilt(survivor.dir, token))
      await checkUnchanged(survivor, surveys);
  }
  // While the recovery file exists, the node refuses to start.
  for (const { dir } of due) writeSurveys(recoveryFileOf(dir), surveys);
  for (const survivor of due) {
    await recoverDirectory(survivor, plan, token);
    print(
      `node ${survivor.config.nodeId} is recovered; its previous data is in ${backupDirIn(survivor.dir, token)}`,
    );
  }
  for (const { dir } of survivors) fs.rmSync(recoveryFileOf(dir), { force: true });
  print(AFTERWARDS);
}

async function surveyAll(survivors: readonly NodeDirectory[]): Promise<readonly NodeSurvey[]> {
  const surveys: NodeSurvey[] = [];
  for (const survivor of survivors) {
    try {
      surveys.push(await surveyDirectory(survivor));
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      throw new ConfigError(
        `${survivor.dir} is unusable and must be treated as lost: ${error.message}`,
      );
    }
  }
  return surveys;
}

function checkTogether(surveys: readonly NodeSurvey[]): void {
  if (new Set(surveys.map(({ clusterId }) => clusterId)).size > 1) {
    throw new ConfigError('the nodes belong to different clusters');
  }
  const membership = newestMembership(surveys);
  for (const [i, { node }] of surveys.entries()) {
    if (surveys.findIndex((each) => each.node === node) < i) {
      throw new ConfigError(`node ${node} is listed twice`);
    }
    if (nodeIn(membership, node) === undefined) {
      throw new ConfigError(`node ${node} has been removed from the cluster: omit its directory`);
    }
  }
}

async function checkPlan(plan: RecoveryPlan, { config, dir }: NodeDirectory): Promise<void> {
  if (!plan.isStuck) {
    throw new ConfigError(
      'there is nothing to recover: start the survivors, and replace the other nodes with "quorate node replace N"',
    );
  }
  if (
    plan.ranges.some((range) => range.source === undefined && spansOverlap(range, CATALOG_SPAN))
  ) {
    throw new ConfigError(
      'none of these survivors has the catalog, which is needed to read any row: add a survivor that has it, or restore a dump',
    );
  }
  const members = plan.lost.map(
    (node) => membersOf(config).find(({ id }) => id === node.id) ?? node,
  );
  const own = membersOf(config).find(({ id }) => id === config.nodeId) ?? config;
  const certificates = await openCertificates(config.settings, own, dir);
  // An answer can only stop the recovery, so it counts whichever user sends it.
  const { answers } = await queryMembers({ members, certificates, isNetworkInsecure: true });
  certificates?.close();
  const alive = answers.find(({ cluster }) => cluster.clusterId === config.clusterId);
  if (alive !== undefined) {
    throw new ConfigError(
      `the node at ${addressOf(alive.member)} is running: stop it and include it among the survivors`,
    );
  }
}

async function checkUnchanged(
  survivor: NodeDirectory,
  surveys: readonly NodeSurvey[],
): Promise<void> {
  const { nodeId: id, clusterId } = survivor.config;
  const before = surveys.find((each) => each.node === id && each.clusterId === clusterId);
  if (before === undefined) throw new ConfigError(`the plan lists node ${id} as lost`);
  const logsOf = ({ replicas }: NodeSurvey): string =>
    replicas
      .map(({ descriptor, last }) => JSON.stringify([descriptor, last]))
      .sort()
      .join();
  if (logsOf(await surveyDirectory(survivor)) !== logsOf(before)) {
    throw new ConfigError(
      `the data of node ${id} has changed since the plan was made: stop all survivors, and repeat the dry run on every host without --confirm`,
    );
  }
}

function begunIn(survivors: readonly NodeDirectory[]): readonly NodeSurvey[] | undefined {
  const file = survivors.map(({ dir }) => recoveryFileOf(dir)).find((each) => fs.existsSync(each));
  return file === undefined ? undefined : readSurveys(file);
}

function tokenOf(surveys: readonly NodeSurvey[]): string {
  const text = JSON.stringify(surveys.toSorted((a, b) => a.node - b.node));
  return createHash('sha256').update(text).digest('hex').slice(0, TOKEN_CHARACTERS);
}

function writeSurveys(file: string, surveys: readonly NodeSurvey[]): void {
  replaceFile(file, encodeCheckedJson({ surveys }));
}

function readSurveys(file: string): readonly NodeSurvey[] {
  try {
    const plan = decodeCheckedJson(fs.readFileSync(file, 'utf8')) as
      | { surveys?: NodeSurvey[] }
      | undefined;
    if (plan?.surveys !== undefined) return plan.surveys;
  } catch (cause) {
    throw new ConfigError(`cannot read the plan in ${file}: ${(cause as Error).message}`);
  }
  throw new ConfigError(`${file} is not a recovery plan, or is damaged`);
}

function print(text: string): void {
  process.stdout.write(`${text}\n`);
}
