"""Calls `client.cloud` of wechatpy at a stand-in: wechatpy_calls.py URL APPID SECRET

Each line of standard input is a JSON array of a method's name and its arguments. Each line of standard output is
`{"result": ...}`, or `{"errcode": ..., "errmsg": ...}`.
"""

import json
import sys

from requests.adapters import HTTPAdapter
from wechatpy import WeChatClient, WeChatClientException

url, appid, secret = sys.argv[1:]


class ToStandIn(HTTPAdapter):
    """wechatpy has no setting for the URL of its token request, so its transport sends every request to the stand-in."""

    def send(self, request, **options):
        request.url = url + request.path_url
        return super().send(request, **options)


client = WeChatClient(appid, secret)
client._http.trust_env = False
client._http.mount("https://", ToStandIn())

for line in sys.stdin:
    method, *arguments = json.loads(line)
    try:
        outcome = {"result": getattr(client.cloud, method)(*arguments)}
    except WeChatClientException as error:
        outcome = {"errcode": error.errcode, "errmsg": error.errmsg}
    print(json.dumps(outcome), flush=True)
