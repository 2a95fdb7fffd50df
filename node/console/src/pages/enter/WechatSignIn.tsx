import { useEffect } from 'react';
import { useChange } from '@/api/hooks';
import { adopt } from '@/api/session';
import { post } from '@/api/transport';
import { ErrorNote } from '@/ui/notes';
import { Skeleton } from '@/ui/Progress';
import { browserName } from './browserName';
import { WechatCode } from './WechatCode';

/** Signs in by a WeChat scan. Each code is a request to WeChat, so it is never renewed unasked. */
export default function WechatSignIn() {
  const {
    data,
    error,
    mutate: begin,
  } = useChange(() => post('WechatSignIn/BeginWechatScan', { browser: browserName() }), { quiet: true });
  useEffect(() => begin(), [begin]);
  if (error) return <ErrorNote error={error} onRetry={() => begin()} />;
  if (!data) return <Skeleton lines={6} />;
  return <WechatCode key={data.secret} scan={data} onAgain={() => begin()} onDone={(signedIn) => signedIn && adopt(signedIn)} />;
}
