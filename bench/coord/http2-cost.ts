/**
 * Compares the CPU time of a call on Quorate's HTTP/2 server and on `node:http2`, and estimates what the difference
 * would add to a real get and put at the leader. ADR 0036 rests on these figures.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import process from 'node:process';
import { pathToFileURL } from 'node:url';
import { must } from '../../base/assert.ts';
import { QuorateError } from '../../base/errors.ts';
import { packageRoot } from '../../src/app/host/package.ts';
import type { CoordBenchFlags } from '../flags/target-flags.ts';
import { EtcdClient } from '../peers/etcd-client.ts';
import type { BenchmarkTarget, Cell, CellRun, Group, Sample } from '../targets/benchmark-target.ts';
import { memoized } from '../targets/benchmark-target.ts';
import { VALUE_BYTES } from './coordinator.ts';
import { EtcdCoordinator } from './etcd-coordinator.ts';
import type * as Servers from './http2-servers.ts';
import { measureKeyRate } from './key-rates.ts';
import type { Measurement } from './sides.ts';
import { etcdSide, measureOn } from './sides.ts';
import { SERVER_CPU, Window, violationsOf } from './window.ts';

const CONCURRENT_CALLS = 64;
const PEER = 'node:http2';

export function http2Targets(flags: CoordBenchFlags): Group {
  const serverCell = (name: string, serve: keyof typeof Servers): Cell =>
    memoized({ name: `http2-call, ${name}`, measure: (_, run) => measureServer(serve, run) });
  const own = serverCell('Quorate', 'serveWithQuorate');
  const nodes = serverCell(PEER, 'serveWithNode');
  const common = { peer: PEER, unit: 'microseconds' } as const;
  const realCall = (operation: 'get' | 'put'): BenchmarkTarget => {
    const name = `http2-${operation}`;
    const ours = memoized(leaderCell(`${name}, Quorate`, operation, flags));
    const measure: Cell['measure'] = async (runner, run) => {
      const valueOf = async (cell: Cell): Promise<number> =>
        (await cell.measure(runner, run)).value;
      return { value: (await valueOf(ours)) + (await valueOf(nodes)) - (await valueOf(own)) };
    };
    const title = `leader's CPU time for a ${operation} (${PEER} estimated)`;
    return { ...common, name, title, ours, theirs: { name: `${name}, ${PEER}`, measure } };
  };
  const title = 'CPU time for a call with a constant response';
  return [
    { ...common, name: 'http2-call', title, ours: own, theirs: nodes },
    realCall('get'),
    realCall('put'),
  ];
}

function leaderCell(name: string, operation: 'get' | 'put', flags: CoordBenchFlags): Cell {
  const side = etcdSide(EtcdCoordinator, flags);
  const measurement: Measurement<EtcdCoordinator> = {
    data: 'keys',
    run: (trial) =>
      measureKeyRate(
        { ...trial, window: trial.window.forServer(trial.leader) },
        operation,
        'leader',
      ),
  };
  return {
    name,
    measure: async (runner, run) => asCpuTime(await measureOn(side, measurement, runner, run)),
  };
}

async function measureServer(serve: keyof typeof Servers, run: CellRun): Promise<Sample> {
  const source = pathToFileURL(path.join(packageRoot(), 'bench/coord/http2-servers.ts')).href;
  // The server ends with its standard input, so that it cannot outlive the benchmark.
  const program = `
    const { ${serve} } = await import(${JSON.stringify(source)});
    process.stdout.write(await ${serve}());
    process.stdin.resume().on('end', () => process.exit(0));`;
  const server = spawn(process.execPath, ['--input-type=module', '--eval', program], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const exit = once(server, 'exit');
  try {
    const [url] = (await Promise.race([once(server.stdout, 'data'), exit])) as unknown[];
    if (!Buffer.isBuffer(url))
      throw new QuorateError(
        'bench',
        'the HTTP/2 server did not start: run this benchmark from a clone',
      );
    const client = await EtcdClient.connect(url.toString());
    const window = new Window([must(server.pid)], run.warmUpSeconds, run.seconds);
    let wrongReads = 0;
    const call = async (): Promise<void> => {
      const startMs = performance.now();
      if ((await client.get('key'))?.length !== VALUE_BYTES) wrongReads++;
      window.record(startMs);
    };
    await window.repeat(Array.from({ length: CONCURRENT_CALLS }, () => call));
    return asCpuTime(window.sample(window.rate, violationsOf({ 'wrong responses': wrongReads })));
  } finally {
    server.stdin.end();
    await exit;
  }
}

function asCpuTime(sample: Sample): Sample {
  const value = must(sample.details?.[SERVER_CPU]);
  if (Number.isNaN(value))
    throw new QuorateError('bench', "cannot read a server's CPU time: run this benchmark on Linux");
  return { ...sample, value };
}
