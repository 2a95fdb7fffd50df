//! The object storage of Tencent Cloud and Alibaba Cloud, whose names resolve to internal addresses on that cloud's servers.
//!
//! Only names whose DNS records the vendor controls may be listed here. A name that a customer can point anywhere would open
//! every address in the internal ranges.

/// Port 0 is a lookup without a connection.
const PORTS: [u16; 3] = [0, 80, 443];

/// Whether `host`, in its normal form, is a storage endpoint or a bucket at one, and `port` is a port of that service.
pub(super) fn is_endpoint(host: &str, port: u16) -> bool {
    let labels: Vec<&str> = host.split('.').collect();
    let is_named = match labels[..] {
        [.., service, _region, "myqcloud", "com"] | [.., service, _region, "tencentcos", "cn"] => {
            labels.len() <= 5 && matches!(service, "cos" | "cos-internal" | "ci")
        }
        [.., endpoint, "aliyuncs", "com"] => {
            labels.len() <= 4 && endpoint.starts_with("oss-") && endpoint.ends_with("-internal")
        }
        _ => false,
    };
    is_named && PORTS.contains(&port)
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;
    use std::net::SocketAddr;
    use std::sync::Arc;

    use parking_lot::Mutex;

    use crate::egress::Policy;
    use crate::egress::dialer::{Connect, Dialer, LookUp, Target};
    use crate::egress::limits::Limits;

    const COS: &str = "photos-1250000000.cos.ap-guangzhou.myqcloud.com";
    const OSS: &str = "photos.oss-cn-hangzhou-internal.aliyuncs.com";
    const COS_ADDRESS: &str = "169.254.0.47";
    const METADATA: [&str; 6] =
        ["169.254.0.23", "169.254.10.10", "169.254.169.254", "100.100.100.200", "::ffff:169.254.0.23", "fd00:ec2::254"];

    /// A dialer with a resolver and a network that are only imitated: nothing is ever connected to.
    struct Imitated {
        dialer: Dialer,
        dialed: Arc<Mutex<Vec<SocketAddr>>>,
    }

    impl Imitated {
        /// Every name resolves to `address`.
        fn new(address: &'static str, policy: Policy, hosts: &[String]) -> Self {
            let look_up: Arc<LookUp> =
                Arc::new(move |_, port| Ok(vec![SocketAddr::new(address.parse().unwrap(), port)]));
            let dialed = Arc::new(Mutex::new(Vec::new()));
            let recorded = Arc::clone(&dialed);
            let connect: Arc<Connect> = Arc::new(move |address| {
                recorded.lock().push(address);
                Box::pin(async { Err(ErrorKind::NetworkUnreachable.into()) })
            });
            let dialer = Dialer::new(Arc::new(policy), hosts, Limits::default(), look_up, connect);
            Self { dialer, dialed }
        }

        fn at(address: &'static str) -> Self {
            Self::new(address, Policy::default(), &[])
        }

        async fn is_dialed(&self, host: &str, port: u16) -> bool {
            let target = Target::new(host, port).unwrap();
            let refusal = self.dialer.dial(&target).await.unwrap_err();
            let is_dialed = self.dialed.lock().pop().is_some();
            assert_eq!(refusal.code == "EACCES", !is_dialed, "{}", refusal.why);
            is_dialed
        }
    }

    fn allowing(nets: &[&str]) -> Policy {
        Policy { allowed: nets.iter().map(|net| net.parse().unwrap()).collect(), ..Policy::default() }
    }

    #[tokio::test]
    async fn storage_names_reach_their_internal_addresses() {
        for (host, address) in [
            (COS, COS_ADDRESS),
            ("COS.ap-shanghai.myqcloud.com.", COS_ADDRESS),
            ("a-1.cos-internal.ap-beijing.tencentcos.cn", "169.254.1.49"),
            (OSS, "100.118.28.50"),
            ("oss-cn-beijing-internal.aliyuncs.com", "100.118.58.9"),
        ] {
            let network = Imitated::at(address);
            assert!(network.is_dialed(host, 443).await, "{host}");
            assert!(network.is_dialed(host, 80).await, "{host}");
            assert!(!network.is_dialed(host, 22).await, "{host}");
        }
    }

    #[tokio::test]
    async fn other_names_do_not() {
        let network = Imitated::at(COS_ADDRESS);
        for host in [
            COS_ADDRESS,
            "example.com",
            "cos.ap-guangzhou.myqcloud.com.example.com",
            "a.cos.ap-guangzhou.notmyqcloud.com",
            "a.b.cos.ap-guangzhou.myqcloud.com",
            "a.file.myqcloud.com",
            "oss-a-internal.mysql.rds.aliyuncs.com",
            "metadata.tencentyun.com",
        ] {
            assert!(!network.is_dialed(host, 443).await, "{host}");
        }
    }

    #[tokio::test]
    async fn storage_names_open_no_other_address() {
        for address in METADATA.into_iter().chain(["127.0.0.1", "10.0.0.5"]) {
            let network = Imitated::at(address);
            for host in [COS, OSS] {
                assert!(network.dialer.resolve(host).await.is_err(), "{address}");
                assert!(!network.is_dialed(host, 80).await, "{address}");
                assert!(!network.is_dialed(address, 80).await, "{address}");
            }
        }
        let cluster = Policy { refused: vec!["100.64.0.1/32".parse().unwrap()], ..Policy::default() };
        let network = Imitated::new("100.64.0.1", cluster, &[]);
        assert!(!network.is_dialed(OSS, 443).await);
    }

    #[tokio::test]
    async fn a_library_may_resolve_the_name_before_it_connects() {
        let network = Imitated::at(COS_ADDRESS);
        assert!(!network.is_dialed(COS_ADDRESS, 443).await);
        network.dialer.resolve(COS).await.unwrap();
        assert!(network.is_dialed(COS_ADDRESS, 443).await);
        assert!(!network.is_dialed(COS_ADDRESS, 22).await);
        assert!(!network.is_dialed("169.254.0.48", 443).await);
    }

    #[tokio::test]
    async fn the_allowed_hosts_of_a_function_still_apply() {
        let network = Imitated::new(COS_ADDRESS, Policy::default(), &[OSS.to_owned()]);
        assert!(!network.is_dialed(COS, 443).await);
    }

    #[tokio::test]
    async fn only_its_exact_address_opens_a_metadata_service() {
        for address in METADATA {
            let wide = allowing(&["169.254.0.0/16", "100.64.0.0/10", "fc00::/7"]);
            let network = Imitated::new(address, wide, &[]);
            assert!(!network.is_dialed("example.com", 80).await, "{address}");
        }
        let network = Imitated::new("169.254.0.23", allowing(&["169.254.0.23/32"]), &[]);
        assert!(network.is_dialed("example.com", 80).await);
    }
}
