/**
 * Validates console HTTP requests and converts them to calls. A call and its caller are plain values, so that the
 * processes of a demo can forward them to each other. All request input is validated here.
 */
import type { HttpAnswer, HttpEncryption } from '../../../base/env/http.ts';
import type { Fault, PostRoutes, ReplayRequest, SessionRequest } from './api.ts';
import { DETAILED_RANGES_MAX } from './bounds.ts';
import type { RangeSelection } from './cluster-snapshot.ts';
import type { WindowName } from './health/health-api.ts';
import { WINDOWS, isWindowName } from './health/health-api.ts';
import { SEED_MAX, isScenario } from './replay.ts';
import type { Signal } from './reports/activity-types.ts';

/** A client that is authorized to see the node's HTTP pages. */
export interface Caller {
  readonly address: string;
  readonly isOwnMachine: boolean;
  /** True if the request's headers show that it came through a proxy. */
  readonly isForwarded: boolean;
  readonly encryption: HttpEncryption | undefined;
  /** The verified HTTP credentials. Undefined for a client on the node's own machine. */
  readonly login: { readonly user: string; readonly password: string } | undefined;
}

export type SessionCall = { readonly session: string } & (
  | { readonly kind: 'query'; readonly sql: string }
  | { readonly kind: 'wait' | 'cancel' | 'keep' | 'close' }
  | { readonly kind: 'report'; readonly name: string; readonly argument: string | undefined }
  | { readonly kind: 'cancel-other'; readonly signal: Signal }
);

export type Call =
  | { readonly kind: 'about' | 'figures' }
  | { readonly kind: 'picture'; readonly look: RangeSelection }
  | { readonly kind: 'history'; readonly window: WindowName }
  | { readonly kind: 'fault'; readonly fault: Fault }
  | { readonly kind: 'open'; readonly request: SessionRequest }
  | { readonly kind: 'replay'; readonly request: ReplayRequest }
  | SessionCall;

/** Handles a console call. Rejects with `Refusal` to report an HTTP error. */
export type CallHandler = (call: Call, caller: Caller) => Promise<HttpAnswer>;

export class Refusal extends Error {
  readonly status: number;

  constructor(status: number, why: string) {
    super(why);
    this.status = status;
  }
}

export function json(value: unknown): HttpAnswer {
  return { status: 200, type: 'application/json', body: JSON.stringify(value) };
}

/** Runs `answer`, and converts a thrown `Refusal` into an HTTP error response. */
export async function orRefusal(answer: () => Promise<HttpAnswer>): Promise<HttpAnswer> {
  try {
    return await answer();
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    return { status: error.status, type: 'text/plain', body: `${error.message}\n` };
  }
}

type Fields = Readonly<Record<string, unknown>>;

const CLOCK_OFFSET_MAX_MS = 3_600_000;
const DISK_DELAY_MAX_MS = 2000;
const NUMBER_MAX = 0x7fffffff;
const NODES_MAX = 128;

export const POSTS: Readonly<Record<keyof PostRoutes, (body: Fields) => Call>> = {
  '/console/api/session': (body) => ({
    kind: 'open',
    request: {
      node: optional(body, 'node', integer),
      database: optional(body, 'database', text),
      user: optional(body, 'user', text),
      password: optional(body, 'password', text),
    },
  }),
  '/console/api/session/query': (body) => ({
    ...inSession(body),
    kind: 'query',
    sql: text(body, 'sql'),
  }),
  '/console/api/session/wait': (body) => ({ ...inSession(body), kind: 'wait' }),
  '/console/api/session/cancel': (body) => ({ ...inSession(body), kind: 'cancel' }),
  '/console/api/session/keep': (body) => ({ ...inSession(body), kind: 'keep' }),
  '/console/api/session/close': (body) => ({ ...inSession(body), kind: 'close' }),
  '/console/api/session/report': (body) => ({
    ...inSession(body),
    kind: 'report',
    name: text(body, 'name'),
    argument: optional(body, 'argument', text),
  }),
  '/console/api/session/cancel-other': (body) => ({
    ...inSession(body),
    kind: 'cancel-other',
    signal: {
      pid: integer(body, 'pid'),
      terminate: optional(body, 'terminate', boolean),
      startedMs: optional(body, 'startedMs', (...field) =>
        integer(...field, 0, Number.MAX_SAFE_INTEGER),
      ),
    },
  }),
  '/console/api/fault': (body) => ({ kind: 'fault', fault: faultOf(body) }),
  '/console/api/replay': (body) => ({ kind: 'replay', request: replayOf(body) }),
};

export function fieldsOf(body: string): Fields {
  try {
    const value: unknown = JSON.parse(body);
    if (typeof value === 'object' && value !== null) return value as Fields;
  } catch {
    // Invalid JSON gets the same error as any other body that is not an object.
  }
  throw new Refusal(400, 'request body must be a JSON object');
}

/** Parses the `look` parameter, a list of range ids such as `3,4`. */
export function parseRangeSelection(listed: string): RangeSelection {
  const ids = listed === '' ? [] : listed.split(',');
  if (ids.length > DETAILED_RANGES_MAX || !ids.every((id) => /^[1-9]\d{0,14}$/.test(id))) {
    throw new Refusal(
      400,
      `"look" must be a comma-separated list of at most ${DETAILED_RANGES_MAX} range ids`,
    );
  }
  return [...new Set(ids.map(Number))].sort((a, b) => a - b);
}

export function parseWindow(name: string): WindowName {
  if (isWindowName(name)) return name;
  throw new Refusal(400, `"window" must be one of ${Object.keys(WINDOWS).join(', ')}`);
}

function inSession(body: Fields): { readonly session: string } {
  return { session: text(body, 'session') };
}

function replayOf(body: Fields): ReplayRequest {
  if ('seed' in body) return { seed: integer(body, 'seed', 1, SEED_MAX) };
  const scenario = text(body, 'scenario');
  if (isScenario(scenario)) return { scenario };
  throw new Refusal(400, '"scenario" must be one of the names listed by "quorate sim --scenarios"');
}

function faultOf(body: Fields): Fault {
  const { kind, nodes } = body;
  switch (kind) {
    case 'cut':
    case 'mend':
      return { kind, a: integer(body, 'a'), b: integer(body, 'b') };
    case 'cutOff':
      if (!Array.isArray(nodes) || nodes.length === 0 || nodes.length > NODES_MAX) {
        throw new Refusal(400, '"nodes" must be a non-empty array of node ids');
      }
      return { kind, nodes: nodes.map((node: unknown) => integer({ nodes: node }, 'nodes')) };
    case 'pause':
    case 'resume':
    case 'kill':
    case 'restart':
      return { kind, node: integer(body, 'node') };
    case 'clock': {
      const offsetMs = integer(body, 'offsetMs', -CLOCK_OFFSET_MAX_MS, CLOCK_OFFSET_MAX_MS);
      return { kind, node: integer(body, 'node'), offsetMs };
    }
    case 'disk':
      return {
        kind,
        node: integer(body, 'node'),
        delayMs: integer(body, 'delayMs', 0, DISK_DELAY_MAX_MS),
      };
    case 'slowMotion':
      return { kind, isOn: boolean(body, 'isOn') };
    case 'killAtVote':
      return { kind, range: integer(body, 'range') };
    case 'heal':
    case 'fiveNodes':
    case 'reset':
      return { kind };
    default:
      throw new Refusal(400, '"kind" is not a known fault type');
  }
}

function optional<T>(
  body: Fields,
  name: string,
  read: (body: Fields, name: string) => T,
): T | undefined {
  return body[name] === undefined ? undefined : read(body, name);
}

/**
 * Reads a string field. Zero bytes are rejected: they terminate a string in the wire protocol, so the rest would be
 * read as another field.
 */
function text(body: Fields, name: string): string {
  const value = body[name];
  if (typeof value === 'string' && !value.includes('\0')) return value;
  throw new Refusal(400, `"${name}" must be a string without zero bytes`);
}

function boolean(body: Fields, name: string): boolean {
  const value = body[name];
  if (typeof value === 'boolean') return value;
  throw new Refusal(400, `"${name}" must be true or false`);
}

function integer(body: Fields, name: string, min = 1, max = NUMBER_MAX): number {
  const value = body[name];
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max)
    return value;
  throw new Refusal(400, `"${name}" must be an integer from ${min} to ${max}`);
}
