"""Calls `client.cloud` of wechatpy with another base URL: wechatpy_calls.py BASE_URL ACCESS_TOKEN METHOD ARGUMENTS

ARGUMENTS is a JSON array. The output is `{"result": ...}`, or `{"errcode": ..., "errmsg": ...}`.
"""

import json
import sys

from wechatpy import WeChatClient, WeChatClientException

base_url, token, method, arguments = sys.argv[1:]

# A retry would ask WeChat itself for a token.
client = WeChatClient("wx1", "unused", access_token=token, auto_retry=False)
client.cloud.API_BASE_URL = base_url

try:
    outcome = {"result": getattr(client.cloud, method)(*json.loads(arguments))}
except WeChatClientException as error:
    outcome = {"errcode": error.errcode, "errmsg": error.errmsg}
print(json.dumps(outcome, default=lambda response: response.status_code))
