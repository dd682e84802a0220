/** Tests what a node reports to systemd, and that the container's entry point does not exit after a fatal error. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { ServiceNotifier } from '../../../src/app/host/process/service-notifier.ts';
import { HAS_SYSTEMD_NOTIFY, NotifySocket } from '../../support/notify-socket.ts';
import { LACKS } from '../../support/systems.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setInterval', 'performance'] }));
afterEach(() => void vi.useRealTimers());

function notifierWith(watchdogMs: number | undefined) {
  const sent: string[] = [];
  const send = (all: readonly string[]) => Promise.resolve(void sent.push(all.join(' ')));
  const during = async (ms: number): Promise<string[]> => {
    await vi.advanceTimersByTimeAsync(ms);
    return sent.splice(0);
  };
  return { notifier: new ServiceNotifier(send, watchdogMs), during };
}

it('extends the start timeout until the node is ready, and is silent afterward without a watchdog', async () => {
  const { notifier, during } = notifierWith(undefined);
  const extension = 'EXTEND_TIMEOUT_USEC=90000000';
  expect(await during(11_000)).toEqual([`STATUS=starting ${extension}`, extension, extension]);
  notifier.follow(() => ({ isReady: true, text: 'ready\nREADY=0' }));
  expect(await during(60_000)).toEqual(['READY=1 STATUS=ready READY=0']);
});

it('resets the watchdog also without a majority, and reports the stop', async () => {
  const { notifier, during } = notifierWith(4000);
  notifier.follow(() => ({ isReady: true, text: 'ready' }));
  expect(await during(500)).toEqual(['READY=1 STATUS=ready WATCHDOG=1']);
  notifier.follow(() => ({ isReady: false, text: 'alone' }));
  expect(await during(2500)).toEqual(['STATUS=alone WATCHDOG=1', 'WATCHDOG=1', 'WATCHDOG=1']);
  notifier.reportStopping();
  expect(await during(0)).toEqual(['STOPPING=1 STATUS=stopping WATCHDOG=1']);
});

it('repeats a message that failed', async () => {
  const warn = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => warn.mockRestore());
  const send = vi.fn(() => Promise.resolve()).mockRejectedValueOnce(new Error('busy'));
  new ServiceNotifier(send, undefined).follow(() => ({ isReady: true, text: 'ready' }));
  await vi.advanceTimersByTimeAsync(5000);
  expect(send.mock.calls).toEqual([[['READY=1', 'STATUS=ready']], [['READY=1', 'STATUS=ready']]]);
  expect(warn).toHaveBeenCalledWith('quorate: cannot notify systemd: Error: busy\n');
});

it.runIf(HAS_SYSTEMD_NOTIFY)('sends to the socket, and hides it from children', async () => {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-notify-'));
  const file = path.join(dir, 'socket');
  const systemd = await NotifySocket.open(file);
  onTestFinished(() => {
    systemd.close();
    fs.rmSync(dir, { recursive: true });
  });
  const env = { PATH: process.env.PATH, NOTIFY_SOCKET: file, WATCHDOG_USEC: '2000000' };
  const ofAnother = { ...env, WATCHDOG_PID: String(process.pid + 1) };
  expect(ServiceNotifier.ofProcess(ofAnother).watchdogMs).toBeUndefined();
  const notifier = ServiceNotifier.ofProcess(env);
  expect([notifier.watchdogMs, Object.keys(env)]).toEqual([2000, ['PATH']]);
  notifier.reportStopping();
  await systemd.received('STOPPING=1');
  await systemd.received('BARRIER=1');
});

const ENTRY_POINT = path.join(import.meta.dirname, '../../../docs/deploy/entrypoint.sh');
const inContainer = (script: string) => spawn('sh', [ENTRY_POINT, 'sh', '-c', script, 'start']);

it.skipIf(LACKS.unixShell)(
  'a container exits with its node, except after a fatal error',
  async () => {
    expect(await once(inContainer('exit 3'), 'exit')).toEqual([3, null]);
    const halted = inContainer('exit 2');
    expect(String(await once(halted.stderr, 'data'))).toContain('the node stays down');
    halted.kill('SIGTERM');
    expect(await once(halted, 'exit')).toEqual([2, null]);
  },
);

it.skipIf(LACKS.unixShell)('a container passes signals on, and waits for its node', async () => {
  const container = inContainer(
    'trap "echo reloaded" HUP; trap "exit 7" TERM; echo up; while :; do sleep 0.05; done',
  );
  await once(container.stdout, 'data');
  container.kill('SIGHUP');
  expect(String(await once(container.stdout, 'data'))).toBe('reloaded\n');
  container.kill('SIGTERM');
  expect(await once(container, 'exit')).toEqual([7, null]);
});
