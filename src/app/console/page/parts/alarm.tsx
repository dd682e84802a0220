/** An alert that reports a failed request, and warns that the data on screen is stale. */

export function Alarm({ failure, isOld }: { failure: string | undefined; isOld: boolean }) {
  if (failure === undefined) return null;
  return (
    <p class="alarm" role="alert">
      {failure}. {isOld && 'The data shown is out of date.'}
    </p>
  );
}
