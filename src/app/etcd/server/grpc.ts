/** gRPC on top of HTTP/2: the headers of a call, the framing of its messages, and its status in the trailers. */
import { lazy } from '../../../../base/lazy.ts';
import type { Headed } from '../etcd-api.ts';
import { EtcdError, GRPC_STATUS } from '../etcd-error.ts';
import type { HeaderField } from '../http2/hpack.ts';
import { encodeHeaders } from '../http2/hpack.ts';
import type { Http2Stream } from '../http2/http2-stream.ts';
import type { PartCount } from '../messages/message-type.ts';
import { MalformedRequest, malformed } from '../messages/message-type.ts';
import { decodeProtobuf } from '../messages/protobuf-decoder.ts';
import { GRPC_PREFIX_BYTES, ProtobufEncoder } from '../messages/protobuf-encoder.ts';
import type { CallHost, CallOptions } from './call.ts';
import { Call } from './call.ts';
import type { Client } from './etcd-login.ts';
import type { Method } from './methods.ts';
import { unsupportedCall } from './methods.ts';

/** As in etcd, this is 1.5 MiB for a request, and room for overhead. */
const MESSAGE_BYTES_MAX = 2 * 1024 * 1024;
/** With this many bytes, percent-encoded, the trailers still fit into one frame. */
const STATUS_TEXT_BYTES_MAX = 4096;
const GRPC_CONTENT_TYPE = /^application\/grpc(?:$|[+;])/i;
const RESPONSE_HEADERS = { ':status': '200', 'content-type': 'application/grpc' };
const TIMEOUT_UNITS_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
};

const shared = lazy(() => ({
  encoder: new ProtobufEncoder(),
  headers: encodeHeaders(RESPONSE_HEADERS),
  success: encodeHeaders({ 'grpc-status': '0' }),
}));

export function serveGrpc(
  host: CallHost,
  client: Client,
  stream: Http2Stream,
  fields: readonly HeaderField[],
): void {
  let path = '';
  let verb = '';
  let mayCompress = false;
  let isGrpc = false;
  let isFromBrowser = false;
  let token = '';
  let needsLeader = false;
  let timeoutMs = Infinity;
  for (const { name, value } of fields) {
    if (name === ':path') path = value;
    else if (name === ':method') verb = value;
    else if (name === 'content-type') isGrpc = GRPC_CONTENT_TYPE.test(value);
    else if (name === 'grpc-encoding') mayCompress = value !== 'identity' && value !== '';
    else if (name === 'token' || name === 'authorization') token = tokenOf(value);
    else if (name === 'hasleader') needsLeader = value === 'true';
    else if (name === 'grpc-timeout') timeoutMs = timeoutOf(value);
    else if (name === 'origin') isFromBrowser = true;
  }
  if (verb !== 'POST' || !isGrpc || isFromBrowser) {
    stream.sendHeaders(encodeHeaders({ ':status': '415', 'content-type': 'text/plain' }));
    if (verb !== 'HEAD')
      stream.sendData(
        Buffer.from('HTTP/2 serves only gRPC here: use HTTP/1.1 for the JSON gateway\n'),
      );
    stream.end(encodeHeaders({ 'grpc-status': String(GRPC_STATUS.UNIMPLEMENTED) }));
    return;
  }
  const method = host.methods.forGrpc(path);
  if (method === undefined || Number.isNaN(timeoutMs)) {
    host.env.counters.etcdCalls++;
    host.env.counters.etcdCallsFailed++;
    const error =
      method === undefined ? unsupportedCall(path) : malformed('grpc-timeout is invalid');
    stream.end(encodeHeaders({ ...RESPONSE_HEADERS, ...statusOf(error) }));
    return;
  }
  const call = new GrpcCall(host, client, method, { token, needsLeader, timeoutMs }, stream);
  call.mayCompress = mayCompress;
  stream.handler = call;
  call.start();
}

export function tokenOf(header: string): string {
  return header.startsWith('Bearer ') ? header.slice('Bearer '.length) : header;
}

/** Parses a timeout such as `500m`. Returns NaN if it is invalid. */
export function timeoutOf(header: string): number {
  if (!/^\d{1,9}[HMSmun]$/.test(header)) return Number.NaN;
  return Number.parseInt(header, 10) * (TIMEOUT_UNITS_MS[header.slice(-1)] ?? 0);
}

function statusOf(error: EtcdError | undefined): Record<string, string> {
  if (error === undefined) return { 'grpc-status': '0' };
  const text = Buffer.from(error.message)
    .toString('latin1', 0, STATUS_TEXT_BYTES_MAX)
    .replaceAll(
      /[^ -$&-~]/g,
      (byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, '0').toUpperCase()}`,
    );
  const code = GRPC_STATUS[error instanceof MalformedRequest ? 'INTERNAL' : error.status];
  const status = { 'grpc-status': String(code), 'grpc-message': text.trim() };
  return error.status === 'UNIMPLEMENTED'
    ? { ...status, 'grpc-accept-encoding': 'identity' }
    : status;
}

class GrpcCall extends Call {
  /** Whether the client has named a compression. It may still send uncompressed messages. */
  mayCompress = false;
  readonly #stream: Http2Stream;
  #hasSentHeaders = false;

  constructor(
    host: CallHost,
    client: Client,
    method: Method,
    options: CallOptions,
    stream: Http2Stream,
  ) {
    super(host, client, method, options);
    this.#stream = stream;
  }

  protected measure(input: Buffer, bytesMax = MESSAGE_BYTES_MAX): number {
    if (input.length < GRPC_PREFIX_BYTES) return 0;
    if (input[0] !== 0) {
      if (input[0] !== 1 || !this.mayCompress)
        throw malformed('its compression flag does not match grpc-encoding');
      throw new EtcdError(
        'UNIMPLEMENTED',
        'compressed requests are not supported: turn off compression in the client',
      );
    }
    const length = input.readUInt32BE(1);
    if (length > bytesMax) {
      throw new EtcdError(
        'RESOURCE_EXHAUSTED',
        `grpc: received message larger than max (${length} vs. ${bytesMax})`,
      );
    }
    return GRPC_PREFIX_BYTES + length <= input.length ? GRPC_PREFIX_BYTES + length : 0;
  }

  protected decode(bytes: Buffer, parts: PartCount): object {
    return decodeProtobuf(this.method.request, bytes, GRPC_PREFIX_BYTES, parts);
  }

  protected checkRest(length: number): undefined {
    if (length > 0) throw malformed('it is truncated');
    return undefined;
  }

  protected write(response: Headed, header: object): boolean {
    const { encoder, headers } = shared();
    const bytes = encoder.encode(this.method.response, response, header);
    if (!this.#hasSentHeaders) this.#stream.sendHeaders(headers);
    this.#hasSentHeaders = true;
    return this.#stream.sendData(bytes);
  }

  protected finish(error: EtcdError | undefined): void {
    if (!this.#hasSentHeaders)
      this.#stream.end(encodeHeaders({ ...RESPONSE_HEADERS, ...statusOf(error) }));
    else this.#stream.end(error === undefined ? shared().success : encodeHeaders(statusOf(error)));
  }

  protected setReading(isReading: boolean): void {
    this.#stream.setReading(isReading);
  }
}
