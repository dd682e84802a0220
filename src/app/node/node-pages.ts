/**
 * The node's HTTP endpoints and their access control. `/health` and `/ready` are public. All others require a client on
 * the same machine, which is trusted as it is for SQL, or a login. Cross-site requests are rejected, so that another
 * website cannot exploit that trust through a local browser.
 */
import { SqlError } from '../../../sql/errors/sql-error.ts';
import type { CatalogProblem } from '../../../sql/monitoring/catalog-check.ts';
import type { Logger } from '../../../base/env/env.ts';
import type { HttpAnswer, HttpRequest } from '../../../base/env/http.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { NodeStatus } from '../admin/status.ts';
import type { RoutePorts } from '../console/routes.ts';
import { answerConsole, isConsolePath } from '../console/routes.ts';
import type { PasswordClient, PasswordVerdict } from '../pgwire/login/password-login.ts';
import { metricsOf } from './metrics.ts';
import { callerOf, rejectUnknownHost, rejectCrossSite, text } from './page-callers.ts';
import type { QuorateNode } from './quorate-node.ts';
import { WAITS_FOR_HEADER } from './wait-reason.ts';

export interface PagePorts {
  readonly log: Logger;
  readonly node: Pick<QuorateNode, 'whyNotReady' | 'waitsFor' | 'waitReason' | 'measurePeers'>;
  readonly status: () => NodeStatus;
  /** Asks the other members for their statuses, and returns the JSON texts of those that answer. */
  readonly peerStatuses: () => Promise<readonly string[]>;
  readonly checkCatalogs: () => Promise<readonly CatalogProblem[]>;
  readonly logIn: (client: PasswordClient) => Promise<PasswordVerdict>;
  /**
   * Checks whether a lower-case host name belongs to this machine. It is not called for IP addresses or `localhost`.
   */
  readonly isOwnName: (name: string) => boolean;
  /** The web console. Absent if the node serves none. */
  readonly console?: RoutePorts;
  readonly hasCertificates: boolean;
  /** True if the operator has declared the network trusted, so passwords may be sent without TLS. */
  readonly isNetworkInsecure: boolean;
}

const PUBLIC_PATHS: readonly string[] = ['/health', '/ready'];
const BASIC_AUTH_CHALLENGE = { 'www-authenticate': 'Basic realm="quorate", charset="UTF-8"' };
const REQUIRED_ROLE = 'a role that is a superuser or a member of pg_monitor';

export class NodePages {
  readonly #ports: PagePorts;

  constructor(ports: PagePorts) {
    this.#ports = ports;
  }

  /** Handles an HTTP request. Never rejects, because a failure here must not crash the node. */
  async answer(request: HttpRequest): Promise<HttpAnswer> {
    try {
      return await this.#answer(request);
    } catch (error) {
      this.#ports.log.error(
        { error: String(error), path: request.path },
        'http: request failed with an internal error',
      );
      return text(500, 'internal error: see the log of the node');
    }
  }

  async #answer(request: HttpRequest): Promise<HttpAnswer> {
    const { method, path } = request;
    const { console: routes } = this.#ports;
    const isConsole = routes !== undefined && isConsolePath(path);
    if (!isConsole && method !== 'GET' && method !== 'HEAD') {
      return { ...text(405, 'method not allowed'), headers: { allow: 'GET, HEAD' } };
    }
    const refusal =
      rejectCrossSite(request) ??
      (PUBLIC_PATHS.includes(path) ? undefined : await this.#refusal(request));
    if (refusal !== undefined || !isConsole) return refusal ?? this.#page(path);
    const login = request.isOwnMachine ? undefined : loginOf(request.header('authorization'));
    return answerConsole(routes, request, callerOf(request, login));
  }

  async #page(path: string): Promise<HttpAnswer> {
    const { node, status } = this.#ports;
    switch (path) {
      case '/health': {
        const { waitsFor, waitReason } = node;
        if (waitsFor === undefined) return text(200, 'alive');
        return {
          ...text(200, `alive; ${waitsFor}`),
          headers: { [WAITS_FOR_HEADER]: waitReason ?? waitsFor },
        };
      }
      case '/ready': {
        const why = node.whyNotReady;
        return why === undefined ? text(200, 'ready') : text(503, `not ready: ${why}`);
      }
      case '/status':
        node.measurePeers();
        return { status: 200, type: 'application/json', body: JSON.stringify(status()) };
      case '/peer-status': {
        const statuses = await this.#ports.peerStatuses();
        return { status: 200, type: 'application/json', body: `[${statuses.join()}]` };
      }
      case '/catalog-check':
        return this.#checkCatalogs();
      case '/metrics':
        node.measurePeers();
        return { status: 200, type: 'text/plain; version=0.0.4', body: metricsOf(status()) };
      default:
        return text(404, 'not found');
    }
  }

  async #checkCatalogs(): Promise<HttpAnswer> {
    try {
      const problems = await this.#ports.checkCatalogs();
      return { status: 200, type: 'application/json', body: JSON.stringify(problems) };
    } catch (error) {
      if (!(error instanceof KvError || error instanceof SqlError)) throw error;
      return text(503, error.message);
    }
  }

  /** Authorizes a request for a non-public endpoint. Returns the error response, or undefined if access is allowed. */
  async #refusal(request: HttpRequest): Promise<HttpAnswer | undefined> {
    if (request.isOwnMachine) return rejectUnknownHost(request, this.#ports.isOwnName);
    const { hasCertificates, isNetworkInsecure } = this.#ports;
    if (!request.isEncrypted && !isNetworkInsecure) {
      const how = hasCertificates
        ? 'use https'
        : 'start the node with --certs DIR and use https, or, on a trusted network, start it ' +
          'with --insecure-network on';
      return text(403, `remote clients must log in with a password, which requires TLS: ${how}`);
    }
    const login = loginOf(request.header('authorization'));
    if (login === undefined)
      return { ...text(401, `log in as ${REQUIRED_ROLE}`), headers: BASIC_AUTH_CHALLENGE };
    const { address, isEncrypted } = request;
    try {
      return refusalOf(await this.#ports.logIn({ ...login, address, isEncrypted }));
    } catch (error) {
      if (!(error instanceof SqlError)) throw error;
      return text(503, `cannot check the login now: ${error.message}`);
    }
  }
}

function refusalOf(verdict: PasswordVerdict): HttpAnswer | undefined {
  switch (verdict) {
    case 'admitted':
      return undefined;
    case 'wrong':
      return { ...text(401, 'password authentication failed'), headers: BASIC_AUTH_CHALLENGE };
    case 'no rule':
      return text(403, 'no rule in hba.conf allows password authentication for this client');
    case 'no right':
      return text(403, `permission denied: this page requires ${REQUIRED_ROLE}`);
  }
}

/** Parses an HTTP Basic `Authorization` header (RFC 7617). */
function loginOf(header = ''): { user: string; password: string } | undefined {
  const [, encoded] = /^basic +([a-z0-9+/]+=*) *$/i.exec(header) ?? [];
  if (encoded === undefined) return undefined;
  const decoded = Buffer.from(encoded, 'base64').toString('utf8');
  const end = decoded.indexOf(':');
  return end < 1 ? undefined : { user: decoded.slice(0, end), password: decoded.slice(end + 1) };
}
