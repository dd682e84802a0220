/**
 * Requests from an operator's command to the process that runs on a data directory. A request is an empty file in the
 * directory instead of a signal, because a process id is not valid outside the node's container.
 */
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

/** The name of a request is also the name of its file. `rebuilt` tells the supervisor to restart a rebuilt node. */
type OperatorRequest = 'accept-loss' | 'drain' | 'init' | 'rebuilt';

const POLL_MS = 100;

export function makeRequest(dir: string, request: OperatorRequest): void {
  fs.writeFileSync(path.join(dir, request), '');
}

export function isRequested(dir: string, request: OperatorRequest): boolean {
  return fs.existsSync(path.join(dir, request));
}

/** Removes a request. Returns whether it had been made. */
export function takeRequest(dir: string, request: OperatorRequest): boolean {
  if (!isRequested(dir, request)) return false;
  fs.rmSync(path.join(dir, request), { force: true });
  return true;
}

/** Resolves when the request is made. A request left over from an earlier process is ignored. */
export async function waitForRequest(dir: string, request: OperatorRequest): Promise<void> {
  takeRequest(dir, request);
  while (!takeRequest(dir, request)) await sleep(POLL_MS, undefined, { ref: false });
}
