/**
 * Makes all of the page's HTTP requests, always to the page's own origin. A failure is thrown as a `Refusal` whose
 * message can be shown to the user.
 */
import type { GetRoutes, PostRoutes } from '../../api.ts';

/** Requests need a timeout, because a paused node accepts the connection but never responds. */
const GET_TIMEOUT_MS = 5000;
const POST_TIMEOUT_MS = 60_000;

export class Refusal extends Error {
  /** The HTTP status, or undefined if there was no response. */
  readonly status: number | undefined;

  constructor(message: string, status?: number) {
    super(message);
    this.status = status;
  }
}

export function get<Path extends keyof GetRoutes>(
  path: Path,
  query = '',
): Promise<GetRoutes[Path]> {
  return fetchJson(path + query, { signal: AbortSignal.timeout(GET_TIMEOUT_MS) });
}

export function post<Path extends keyof PostRoutes>(
  path: Path,
  request: PostRoutes[Path]['request'],
): Promise<PostRoutes[Path]['answer']> {
  return fetchJson(path, { ...postOf(request), signal: AbortSignal.timeout(POST_TIMEOUT_MS) });
}

/** Sends a POST request and ignores its result. The request is sent even while the page is closing. */
export function postAndForget<Path extends keyof PostRoutes>(
  path: Path,
  request: PostRoutes[Path]['request'],
): void {
  fetchJson(path, { ...postOf(request), keepalive: true }).catch(() => undefined);
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

function postOf(request: unknown): RequestInit {
  const headers = { 'content-type': 'application/json' };
  return { method: 'POST', headers, body: JSON.stringify(request) };
}

async function fetchJson<Answer>(path: string, init: RequestInit): Promise<Answer> {
  try {
    // Use an absolute URL. A relative one would inherit any credentials in the page's address, which `fetch` rejects.
    const response = await fetch(location.origin + path, init);
    if (response.ok) return (await response.json()) as Answer;
    // A proxy may answer with a whole page, or with nothing.
    const isText = response.headers.get('content-type')?.startsWith('text/plain') === true;
    const text = isText ? (await response.text()).trim() : '';
    throw new Refusal(
      text || `${location.host} answered with HTTP status ${response.status}`,
      response.status,
    );
  } catch (error) {
    throw error instanceof Refusal ? error : new Refusal(`${location.host} is not responding`);
  }
}
