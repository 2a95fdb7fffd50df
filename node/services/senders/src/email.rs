//! Sends a message by SMTP, on a connection of its own.

use std::net::IpAddr;

use lettre::message::Mailbox;
use lettre::message::header::ContentType;
use lettre::transport::smtp::AsyncSmtpTransportBuilder;
use lettre::transport::smtp::authentication::Credentials;
use lettre::transport::smtp::extension::ClientId;
use lettre::{AsyncSmtpTransport, AsyncTransport as _, Tokio1Executor};

use crate::record::{CODE, NOTICE_SUBJECT, Sender};
use crate::{Content, Message};

type Transport = AsyncSmtpTransport<Tokio1Executor>;

fn server(url: &str) -> Result<AsyncSmtpTransportBuilder, String> {
    let wrong = || {
        "the URL must be smtps://HOST, smtp://HOST or smtp+plain://HOST, with an optional port and nothing else"
            .to_owned()
    };
    let uri: http::Uri = url.parse().map_err(|_| wrong())?;
    let is_bare = !url.contains('@') && uri.path_and_query().is_none_or(|rest| rest == "/");
    let host = uri.host().filter(|_| is_bare).ok_or_else(wrong)?;
    let builder = match uri.scheme_str() {
        Some("smtps") => Transport::relay(host),
        Some("smtp") => Transport::starttls_relay(host),
        Some("smtp+plain") => Ok(Transport::builder_dangerous(host)),
        _ => return Err(wrong()),
    };
    let builder = builder.map_err(|error| format!("cannot set up TLS: {error}"))?;
    Ok(match uri.port_u16() {
        Some(port) => builder.port(port),
        None => builder,
    })
}

/// Reads `NAME <ADDRESS>` with a name that a header would have to quote.
fn with_unquoted_name(text: &str) -> Option<Mailbox> {
    let (name, address) = text.trim().strip_suffix('>')?.split_once('<')?;
    let address = address.trim().parse().ok()?;
    let name = Some(name.trim().to_owned()).filter(|name| !name.is_empty());
    (!text.contains(char::is_control)).then(|| Mailbox::new(name, address))
}

fn mailbox(text: &str) -> Result<Mailbox, String> {
    text.parse()
        .ok()
        .or_else(|| with_unquoted_name(text))
        .ok_or_else(|| "the address is not valid; use a form such as `Shop <noreply@example.com>`".to_owned())
}

/// The argument of `EHLO`, which must be an IP address or a fully qualified name.
fn greeting(public_url: &str) -> Option<ClientId> {
    let uri: http::Uri = public_url.parse().ok()?;
    let host = uri.host()?.trim_matches(['[', ']']);
    match host.parse() {
        Ok(IpAddr::V4(address)) => Some(ClientId::Ipv4(address)),
        Ok(IpAddr::V6(address)) => Some(ClientId::Ipv6(address)),
        Err(_) => host.contains('.').then(|| ClientId::Domain(host.to_owned())),
    }
}

/// Adds the remedy to an error of TLS negotiation. lettre exposes the alert only as text.
fn explain(error: String) -> String {
    let signs = ["HandshakeFailure", "InsufficientSecurity", "ProtocolVersion", "peer is incompatible"];
    if !signs.iter().any(|sign| error.contains(sign)) {
        return error;
    }
    format!(
        "{error}; the mail server must support TLS 1.3, or TLS 1.2 with ECDHE, and probably offers only RSA key exchange or older ciphers; use another server, or send from a function with `yunbase auth sender set email --function NAME`"
    )
}

pub(crate) fn check(sender: &Sender) -> Result<(), String> {
    server(&sender.url).and(mailbox(&sender.from)).map(drop)
}

pub(crate) async fn send(
    Message { sender, secret, to, content }: &Message<'_>,
    public_url: Option<&str>,
) -> Result<(), String> {
    let (subject, text) = match *content {
        Content::Code(code) => (sender.subject.replace(CODE, code), sender.template.replace(CODE, code)),
        Content::Notice(text) => (NOTICE_SUBJECT.to_owned(), text.to_owned()),
    };
    let from = mailbox(&sender.from)?;
    // Some receivers refuse a message without an id.
    let id = format!("<{}@{}>", yunbase_base::identity::random_id(), from.email.domain());
    let mail = lettre::Message::builder()
        .from(from)
        .to(mailbox(&to.to_string())?)
        .message_id(Some(id))
        .subject(subject)
        .header(ContentType::TEXT_PLAIN)
        .body(text);
    let mut server = server(&sender.url)?.hello_name(public_url.and_then(greeting).unwrap_or_default());
    if !sender.user.is_empty() {
        server = server.credentials(Credentials::new(sender.user.clone(), (*secret).to_owned()));
    }
    let transport: Transport = server.build();
    let sent = transport.send(mail.map_err(|error| error.to_string())?).await;
    sent.map(drop).map_err(|error| explain(error.to_string()))
}
