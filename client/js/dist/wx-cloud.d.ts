/*! yunbase wx-cloud 0.7.0 */
export interface InstallOptions {
    /** The address of the cluster, such as `https://api.example.com`. */
    url?: string;
    /** The addresses of several nodes. Each phone uses them in a random order of its own, and moves on when one fails. */
    urls?: readonly string[];
    /** The environment to use instead of the one given to `wx.cloud.init`. */
    env?: string;
    /** The user to sign in as on a development cluster, which makes the openid `dev-` followed by this name. */
    devUser?: string;
}
/**
 * Replaces `wx.cloud` and returns the replacement. Call it before anything else in the entry file. Another call with equal
 * options returns the same client.
 */
export declare function install(options: InstallOptions): WxCloud;
/** The URL of a `cloud://` file id, or `''` until the token that it needs is there. Any other value is returned unchanged. */
export declare function fileUrl<T>(id: T): T | string;
declare const yunbase: {
    install: typeof install;
    fileUrl: typeof fileUrl;
};
export default yunbase;
