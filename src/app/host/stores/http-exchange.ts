/**
 * Sends one HTTP request and reads a bounded part of its response. It never follows a redirect. The
 * timeouts measure progress, so a large object on a slow link succeeds while a stalled server is noticed soon.
 */
import http from 'node:http';
import https from 'node:https';
import type { Duplex } from 'node:stream';
import { groupsOf, sizeOfParts } from './byte-pieces.ts';
import type { RequestOptions } from './http-routes.ts';

const PIECE_BYTES = 64 << 10;
/** An exchange that is slower than this on average fails, after a grace of four idle timeouts. */
const BYTES_PER_SECOND_MIN = 8 << 10;
/** The kernel may still hold this much of an upload after the last write, and its progress cannot be observed. */
const SEND_BUFFER_BYTES = 4 << 20;

export interface HttpRequest {
  readonly method: string;
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: readonly Uint8Array[];
  readonly agent: http.Agent;
  /** Certificates to trust instead of the usual authorities. */
  readonly ca: string | undefined;
  readonly idleMs: number;
  /** Selects the part of the response's body to return. The rest is not downloaded. */
  readonly partOf: (status: number) => { readonly offset: number; readonly length: number };
  /** Gets what has arrived of a response that fails in its body. */
  readonly onInterrupted?: ((partial: HttpResponse) => void) | undefined;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: Buffer;
}

export class HttpTimeout extends Error {}

export function exchange(request: HttpRequest, signal: AbortSignal): Promise<HttpResponse> {
  const { method, url, headers, body, agent, ca, idleMs } = request;
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    let dialed: Duplex | undefined;
    const onDial = (socket: Duplex): void => void (dialed = socket);
    const options: RequestOptions = {
      method,
      headers,
      agent,
      ca,
      rejectUnauthorized: true,
      onDial,
    };
    const outgoing = (url.protocol === 'https:' ? https : http).request(url, options);
    const startMs = performance.now();
    let timer: NodeJS.Timeout | undefined;
    let movedBytes = 0;
    let isSettled = false;
    let received: (() => HttpResponse) | undefined;

    const settle = (isReusable: boolean): void => {
      isSettled = true;
      clearTimeout(timer);
      signal.removeEventListener('abort', onAbort);
      if (isReusable) return;
      if (outgoing.socket === null) dialed?.destroy();
      outgoing.destroy();
    };
    const fail = (error: Error): void => {
      if (isSettled) return;
      settle(false);
      if (received !== undefined) request.onInterrupted?.(received());
      reject(error);
    };
    const onAbort = (): void => fail(signal.reason as Error);
    const onProgress = (bytes: number, waitMs = idleMs): void => {
      if (isSettled) return;
      movedBytes += bytes;
      clearTimeout(timer);
      timer = setTimeout(() => {
        fail(new HttpTimeout(`the server did not respond for ${Math.round(waitMs / 1000)} s`));
      }, waitMs);
      if (performance.now() - startMs > 4 * idleMs + (movedBytes / BYTES_PER_SECOND_MIN) * 1000) {
        fail(new HttpTimeout('the transfer is too slow'));
      }
    };

    const groups = groupsOf(body, PIECE_BYTES);
    const sendNext = (): void => {
      if (isSettled) return;
      const next = groups.next();
      if (next.done === true) {
        outgoing.end();
        const bufferedShare = Math.min(1, sizeOfParts(body) / SEND_BUFFER_BYTES);
        onProgress(0, idleMs * (1 + 3 * bufferedShare));
        return;
      }
      const [first] = next.value;
      const piece = next.value.length === 1 && first ? first : Buffer.concat(next.value);
      outgoing.write(piece, (error) => {
        if (error) return;
        onProgress(piece.length);
        // A write to a fast socket completes without a turn of the event loop.
        setImmediate(sendNext);
      });
    };

    outgoing.on('error', fail);
    outgoing.on('response', (incoming) => {
      const status = incoming.statusCode ?? 0;
      const { offset, length } = request.partOf(status);
      const declared = Number(incoming.headers['content-length']) - offset;
      // With a known size, the chunks are copied as they arrive, so that the body is not in memory twice.
      const whole = declared >= 0 ? Buffer.allocUnsafe(Math.min(declared, length)) : undefined;
      const chunks: Buffer[] = [];
      let seenBytes = 0;
      let keptBytes = 0;
      const response = (): HttpResponse => {
        const content = whole?.subarray(0, keptBytes) ?? Buffer.concat(chunks);
        return { status, headers: incoming.headers, body: content };
      };
      received = response;
      const finish = (isReusable: boolean): void => {
        if (isSettled) return;
        settle(isReusable);
        resolve(response());
      };
      onProgress(0);
      incoming.on('error', fail);
      incoming.on('end', () => finish(outgoing.writableFinished));
      incoming.on('data', (chunk: Buffer) => {
        const kept = chunk
          .subarray(Math.max(0, offset - seenBytes))
          .subarray(0, length - keptBytes);
        if (whole !== undefined) kept.copy(whole, keptBytes);
        else if (kept.length > 0) chunks.push(kept);
        seenBytes += chunk.length;
        keptBytes += kept.length;
        if (seenBytes > offset + length) finish(false);
        onProgress(chunk.length);
      });
    });
    signal.addEventListener('abort', onAbort, { once: true });
    onProgress(0);
    sendNext();
  });
}
