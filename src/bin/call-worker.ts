/** The program of a worker process, which evaluates offloaded calls one at a time (call-pool.ts). */
import './entries/module-loading.ts';
import fs from 'node:fs';
import process from 'node:process';
import { Worker } from 'node:worker_threads';
// Registers the types and operators of extensions.
import '../../sql/extensions/all-extensions.ts';
import { evaluateOffloaded } from '../../sql/functions/offloaded-call.ts';
import type { OffloadedCall } from '../../sql/functions/offloaded-call.ts';
import type { Datum } from '../../sql/types/datum.ts';
import { datumBytes } from '../../sql/types/datum-size.ts';
import { installHeapGauge } from '../../base/heap-gauge.ts';
import { V8HeapGauge } from '../../base/env/node/heap/v8-heap-gauge.ts';
import type { WorkerReply, WorkerRequest } from '../app/host/workers/call-channel.ts';
import { DatumAssembler, datumMessages } from '../app/host/workers/call-channel.ts';

function send(reply: WorkerReply): Promise<unknown> {
  return new Promise((resolve) => process.send?.(reply, resolve));
}

async function answer(call: OffloadedCall): Promise<void> {
  const outcome = evaluateOffloaded(call);
  if (outcome.kind !== 'value') {
    await send(outcome);
    return;
  }
  await send({ kind: 'size', bytes: datumBytes(outcome.value) });
  for (const message of datumMessages(outcome.value)) await send(message);
}

/** Asks Linux to kill this process instead of the node when the container runs out of memory. */
function volunteerForOomKiller(): void {
  try {
    fs.writeFileSync('/proc/self/oom_score_adj', '1000');
  } catch {
    // Only Linux has this setting.
  }
}

/**
 * Exits this process when the node dies. A running call blocks the main thread, so a separate thread polls for that.
 */
function exitWithParent(parentId: number): void {
  const watch = `setInterval(() => {
    if (process.ppid !== ${parentId}) process.kill(process.pid, 'SIGKILL');
  }, 500)`;
  // By default the thread would map 512 MiB for its code, which counts against `ulimit -d`.
  new Worker(watch, { eval: true, resourceLimits: { codeRangeSizeMb: 16 } })
    .on('error', () => undefined)
    .unref();
}

const heapBytes = Number(process.argv[2]);
installHeapGauge(new V8HeapGauge({ heapBytes, totalBytes: heapBytes }));
volunteerForOomKiller();
exitWithParent(Number(process.argv[3]));

const assembler = new DatumAssembler();
const args: Datum[] = [];
process.on('message', (request: WorkerRequest) => {
  if (request.kind === 'call') {
    void answer({ ...request.call, args: args.splice(0) });
    return;
  }
  const datum = assembler.add(request);
  if (datum !== undefined) args.push(datum);
});
