import { useEffect, useState } from 'react';
import { post } from '@/api/transport';

/** Whether operators can sign in with WeChat. */
export function useWechatOffer(): boolean {
  const [isOffered, setOffered] = useState(false);
  useEffect(() => {
    post('WechatSignIn/GetWechatSignInOffer', {}).then(
      ({ enabled }) => setOffered(enabled),
      // The password form works without it, and reports an unreachable cluster.
      () => undefined,
    );
  }, []);
  return isOffered;
}
