/**
 * Serves the console over HTTP to an authorized caller: the page's static files, and the routes in api.ts. To prevent
 * cross-site request forgery, every request with side effects is a JSON POST, which no form or link on another site can
 * send.
 */
import type { HttpAnswer, HttpRequest } from '../../../base/env/http.ts';
import type { PostRoutes } from './api.ts';
import type { CallHandler, Call, Caller } from './calls.ts';
import { POSTS, Refusal, fieldsOf, parseRangeSelection, parseWindow, orRefusal } from './calls.ts';

export interface RoutePorts {
  /** Reads one of the page's built files. Resolves to undefined if it does not exist. */
  readonly file: (name: string) => Promise<string | undefined>;
  readonly answer: CallHandler;
}

const PAGES: readonly string[] = ['/', '/console', '/console/'];
const BODY_MAX_BYTES = 1 << 20;

const TYPES: Readonly<Record<string, HttpAnswer['type']>> = {
  html: 'text/html',
  js: 'text/javascript',
  css: 'text/css',
  svg: 'image/svg+xml',
};

/**
 * Security headers. The page may load only its own files and contact only its own server, and Trusted Types keep text
 * from being injected as markup.
 */
const PAGE_SECURITY_HEADERS = {
  'content-security-policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'",
  'cross-origin-opener-policy': 'same-origin',
  'x-frame-options': 'DENY',
};

export function isConsolePath(path: string): boolean {
  return PAGES.includes(path) || path.startsWith('/console/');
}

/**
 * Returns true for a top-level navigation to the console's page, which on its own neither reveals nor changes anything.
 */
export function isVisit(request: HttpRequest): boolean {
  const isTab = request.header('sec-fetch-dest') === 'document';
  return isTab && request.method === 'GET' && PAGES.includes(request.path);
}

export function answerConsole(
  ports: RoutePorts,
  request: HttpRequest,
  caller: Caller,
): Promise<HttpAnswer> {
  return orRefusal(async () => {
    const { method, path } = request;
    const allowed = isPost(path) ? ['POST'] : ['GET', 'HEAD'];
    if (!allowed.includes(method)) {
      const headers = { allow: allowed.join(', ') };
      return { status: 405, type: 'text/plain', body: 'method not allowed\n', headers };
    }
    const call = isPost(path) ? POSTS[path](fieldsOf(await bodyOf(request))) : callOf(request);
    return call === undefined ? fileAt(ports, path) : ports.answer(call, caller);
  });
}

function isPost(path: string): path is keyof PostRoutes {
  return Object.hasOwn(POSTS, path);
}

function callOf({ path, query }: HttpRequest): Call | undefined {
  switch (path) {
    case '/console/api/about':
      return { kind: 'about' };
    case '/console/api/figures':
      return { kind: 'figures' };
    case '/console/api/history':
      return {
        kind: 'history',
        window: parseWindow(new URLSearchParams(query).get('window') ?? '10m'),
      };
    case '/console/api/picture':
      return {
        kind: 'picture',
        look: parseRangeSelection(new URLSearchParams(query).get('look') ?? ''),
      };
    default:
      return undefined;
  }
}

async function bodyOf(request: HttpRequest): Promise<string> {
  if (!/^application\/json\s*(;|$)/i.test(request.header('content-type') ?? '')) {
    throw new Refusal(415, 'Content-Type must be application/json');
  }
  const body = await request.body(BODY_MAX_BYTES);
  if (body === undefined) throw new Refusal(413, 'request body exceeds the limit of 1 MiB');
  return body;
}

async function fileAt({ file }: RoutePorts, path: string): Promise<HttpAnswer> {
  const isPage = PAGES.includes(path);
  const [, name, ending = ''] =
    /^\/console\/([a-z][a-z0-9-]*\.(html|js|css|svg))$/.exec(
      isPage ? '/console/index.html' : path,
    ) ?? [];
  const type = TYPES[ending];
  const body = name === undefined ? undefined : await file(name);
  if (type === undefined || body === undefined) {
    throw new Refusal(
      404,
      isPage ? 'the console has not been built: run "npm run build"' : 'not found',
    );
  }
  return { status: 200, type, body, headers: PAGE_SECURITY_HEADERS };
}
