/**
 * etcd's JSON gateway: the same calls as JSON over HTTP/1.1. The body of a streaming call is a sequence of JSON objects
 * in each direction.
 *
 * The port may trust local clients, so it refuses browsers. They send `Origin` with every POST, and name the page's own
 * host in `Host` after DNS rebinding.
 */
import type { HttpExchange } from '../../../../base/env/http.ts';
import { isOwnMachine } from '../../../../base/ip-address.ts';
import { lazy } from '../../../../base/lazy.ts';
import { rejectUnknownHost } from '../../node/page-callers.ts';
import type { Headed } from '../etcd-api.ts';
import { EtcdError, GRPC_STATUS } from '../etcd-error.ts';
import { JsonEncoder, JsonScanner, decodeJson } from '../messages/json-codec.ts';
import type { PartCount } from '../messages/message-type.ts';
import { malformed } from '../messages/message-type.ts';
import type { CallHost, CallOptions } from './call.ts';
import { Call } from './call.ts';
import { etcdError } from './errors.ts';
import type { Client } from './etcd-login.ts';
import { timeoutOf, tokenOf } from './grpc.ts';
import type { Method } from './methods.ts';
import { ETCD_VERSION, alternativeTo, unsupportedCall } from './methods.ts';

/** Room for a request of 2 MiB in Base64. */
const OBJECT_BYTES_MAX = 3 * 1024 * 1024;

const HTTP_STATUS: Readonly<Record<EtcdError['status'], readonly [number, string]>> = {
  CANCELLED: [408, 'Request Timeout'],
  UNKNOWN: [500, 'Internal Server Error'],
  INVALID_ARGUMENT: [400, 'Bad Request'],
  DEADLINE_EXCEEDED: [504, 'Gateway Timeout'],
  NOT_FOUND: [404, 'Not Found'],
  PERMISSION_DENIED: [403, 'Forbidden'],
  RESOURCE_EXHAUSTED: [429, 'Too Many Requests'],
  FAILED_PRECONDITION: [412, 'Precondition Failed'],
  OUT_OF_RANGE: [400, 'Bad Request'],
  UNIMPLEMENTED: [501, 'Not Implemented'],
  INTERNAL: [500, 'Internal Server Error'],
  UNAVAILABLE: [503, 'Service Unavailable'],
  UNAUTHENTICATED: [401, 'Unauthorized'],
};

const encoder = lazy(() => new JsonEncoder());

export interface GatewayHost extends CallHost {
  isReady(): boolean;
  /** Returns whether a lower-case host name belongs to this machine. */
  readonly isOwnName: (name: string) => boolean;
}

export function serveGateway(host: GatewayHost, client: Client, exchange: HttpExchange): void {
  if (exchange.path === '/version') {
    exchange.end(200, JSON.stringify(ETCD_VERSION));
    return;
  }
  if (exchange.path === '/health') {
    const isHealthy = host.isReady() && host.hasLeader();
    const health = { health: String(isHealthy), reason: isHealthy ? '' : 'RAFT NO LEADER' };
    exchange.end(isHealthy ? 200 : 503, JSON.stringify(health));
    return;
  }
  const timeout = exchange.header('grpc-timeout');
  const options = {
    token: tokenOf(
      exchange.header('authorization') ?? exchange.header('grpc-metadata-token') ?? '',
    ),
    needsLeader: exchange.header('grpc-metadata-hasleader') === 'true',
    timeoutMs: timeout === undefined ? Infinity : timeoutOf(timeout),
  };
  const method = host.methods.forGateway(exchange.path);
  const refusal =
    browserRefusal(host, client, exchange) ?? requestRefusal(exchange, method, options);
  if (refusal === undefined && method !== undefined) {
    const call = new GatewayCall(host, client, method, options, exchange);
    exchange.handler = call;
    call.start();
    return;
  }
  host.env.counters.etcdCalls++;
  host.env.counters.etcdCallsFailed++;
  const error = refusal ?? unsupportedCall(exchange.path);
  const isWrongMethod = method !== undefined && error.status === 'UNIMPLEMENTED';
  exchange.end(isWrongMethod ? 405 : HTTP_STATUS[error.status][0], errorBody(error));
}

function browserRefusal(
  host: GatewayHost,
  client: Client,
  exchange: HttpExchange,
): EtcdError | undefined {
  if (exchange.header('origin') !== undefined || exchange.header('sec-fetch-site') !== undefined) {
    return new EtcdError('PERMISSION_DENIED', "web pages cannot use etcd's API");
  }
  const unknown = isOwnMachine(client.address)
    ? rejectUnknownHost(exchange, host.isOwnName)
    : undefined;
  return unknown && new EtcdError('PERMISSION_DENIED', unknown.body.trim());
}

function requestRefusal(
  { method: verb, path }: HttpExchange,
  method: Method | undefined,
  { timeoutMs }: CallOptions,
): EtcdError | undefined {
  if (method === undefined) {
    const isEtcds = alternativeTo(path) !== undefined;
    return isEtcds ? undefined : new EtcdError('NOT_FOUND', "this path is not part of etcd's API");
  }
  if (verb !== 'POST') return new EtcdError('UNIMPLEMENTED', 'method not allowed: use POST');
  return Number.isNaN(timeoutMs) ? malformed('grpc-timeout is invalid') : undefined;
}

function errorBody({ status, message }: EtcdError): string {
  return JSON.stringify({ error: message, code: GRPC_STATUS[status], message });
}

function streamErrorBody({ status, message }: EtcdError): string {
  const [code, text] = HTTP_STATUS[status];
  const error = { grpc_code: GRPC_STATUS[status], http_code: code, message, http_status: text };
  return `${JSON.stringify({ error })}\n`;
}

class GatewayCall extends Call {
  readonly #exchange: HttpExchange;
  readonly #scanner = new JsonScanner();
  /** The response of a unary call, which is sent together with its length. */
  #body: readonly Uint8Array[] = [];

  constructor(
    host: CallHost,
    client: Client,
    method: Method,
    options: CallOptions,
    exchange: HttpExchange,
  ) {
    super(host, client, method, options);
    this.#exchange = exchange;
  }

  protected measure(input: Buffer, bytesMax = OBJECT_BYTES_MAX): number {
    const length = this.#scanner.endOfObject(input);
    if ((length === 0 ? input.length : length) > bytesMax) throw etcdError('tooLarge');
    return length;
  }

  protected decode(bytes: Buffer, parts: PartCount): object {
    return decodeJson(this.method.request, bytes.toString(), parts);
  }

  protected checkRest(): object {
    if (this.#scanner.isInObject) throw malformed('it is truncated');
    return this.method.request.create();
  }

  protected write(response: Headed, header: object): boolean {
    const { response: type, stream } = this.method;
    if (stream !== undefined)
      return this.#exchange.write(encoder().encode(type, response, header, '{"result":', '}\n'));
    this.#body = encoder().encode(type, response, header);
    return true;
  }

  protected finish(error: EtcdError | undefined): void {
    if (error === undefined) {
      this.#exchange.end(200, this.#body);
      this.#body = [];
      return;
    }
    const body = this.method.stream === undefined ? errorBody(error) : streamErrorBody(error);
    this.#exchange.end(HTTP_STATUS[error.status][0], body);
  }

  protected setReading(isReading: boolean): void {
    this.#exchange.setReading(isReading);
  }
}
