/** Shows an error that occurred while rendering a tab, which would otherwise leave stale contents without a warning. */
import type { ComponentChildren } from 'preact';
import { useErrorBoundary } from 'preact/hooks';
import { messageOf } from '../net/requests.ts';

export function Boundary({ children }: { children: ComponentChildren }) {
  const [error] = useErrorBoundary((cause) => reportError(cause)) as [unknown, unknown];
  if (!error) return <>{children}</>;
  return (
    <p class="alarm" role="alert">
      This tab cannot be shown: {messageOf(error)}. Reload the page, because the node may have been
      upgraded.
    </p>
  );
}
