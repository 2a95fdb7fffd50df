//! The rule by which a list of callers admits a call and its event. It reads neither source text nor records.

use yunbase_base::policy::callers::{Callers, USERS, USERS_ANY_EVENT, WECHAT};

use crate::handlers::Shape;

/// Who began a chain of calls.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Initiator {
    /// A secret key, an operator, a timer or a change trigger.
    Owner,
    /// A payment notice or a pushed message.
    Wechat,
    /// A user, a visitor, a stranger, or somebody unknown.
    User,
}

/// What a caller may send to a function.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    /// Any event, and any identity in its `userInfo`.
    Trusted,
    /// Any event.
    AnyEvent,
    /// An event that does not imitate a payment notice. The function has no list.
    NoNotice,
    /// An event that imitates none of WeChat's.
    NoImitation,
    /// Such an event without an order number. Only the conversion has listed users, and the function may act on a bare number.
    NoOrderNumber,
    /// Nothing.
    Refused,
}

/// The place of a call in its chain.
#[derive(Debug, Clone, Copy)]
pub(super) struct Link<'a> {
    pub(super) initiator: Initiator,
    pub(super) is_nested: bool,
    /// The calling function, if its key names it.
    pub(super) sender: Option<&'a str>,
}

impl Verdict {
    /// A function that is not listed counts as the initiator of its chain, so passing a call on gains nothing.
    pub(super) fn of(link: Link<'_>, list: Option<Callers<'_>>) -> Self {
        let admits = |entry: &str| list.is_some_and(|list| list.admits(entry));
        match link.initiator {
            Initiator::Owner => Self::Trusted,
            _ if link.sender.is_some_and(admits) => Self::Trusted,
            // The list was checked when the order was placed or the route was set. A later change must not lose a payment.
            Initiator::Wechat if !link.is_nested => Self::Trusted,
            Initiator::Wechat if list.is_none() || admits(WECHAT) || admits(USERS) => Self::Trusted,
            Initiator::User if list.is_none() => Self::NoNotice,
            Initiator::User if admits(USERS_ANY_EVENT) => Self::AnyEvent,
            Initiator::User if admits(USERS) => Self::NoImitation,
            Initiator::Wechat | Initiator::User => Self::Refused,
        }
    }

    /// The verdict if the owner has not confirmed the list.
    pub(super) fn unconfirmed(self) -> Self {
        if self == Self::NoImitation { Self::NoOrderNumber } else { self }
    }

    /// The member for which an admitted caller may not send `event`.
    pub(super) fn forbidden_member(self, event: &[u8]) -> Option<&'static str> {
        match self {
            Self::Trusted | Self::AnyEvent | Self::Refused => None,
            Self::NoNotice => Shape::of(event).notice,
            Self::NoImitation | Self::NoOrderNumber => {
                let shape = Shape::of(event);
                shape.notice.or(shape.status).or(shape.message).or(shape.order.filter(|_| self == Self::NoOrderNumber))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Initiator::{Owner, User, Wechat};
    use super::Verdict::{AnyEvent, NoImitation, NoNotice, Refused, Trusted};
    use super::*;

    #[test]
    fn a_function_that_is_not_listed_counts_as_the_initiator() {
        for (list, for_user, for_wechat) in [
            (None, NoNotice, Trusted),
            (Some("@none"), Refused, Refused),
            (Some("pay"), Refused, Refused),
            (Some("@wechat,pay"), Refused, Trusted),
            (Some("users,wechat"), Refused, Refused),
            (Some("@users,pay"), NoImitation, Trusted),
            (Some("@users:any-event,@wechat"), AnyEvent, Trusted),
        ] {
            let verdicts = |is_nested, sender| {
                [User, Wechat, Owner]
                    .map(|initiator| Verdict::of(Link { initiator, is_nested, sender }, list.map(Callers)))
            };
            assert_eq!(verdicts(false, None), [for_user, Trusted, Trusted], "{list:?}");
            for sender in [None, Some("relay")] {
                assert_eq!(verdicts(true, sender), [for_user, for_wechat, Trusted], "{list:?}");
            }
            let is_trusted = verdicts(true, Some("pay")) == [Trusted; 3];
            assert_eq!(is_trusted, list.is_some_and(|list| list.ends_with("pay")));
        }
    }

    #[test]
    fn a_list_also_keeps_out_statuses_and_messages() {
        for (event, expected) in [
            (r#"{"goods":"1"}"#, [false, false, false, false]),
            (r#"{"outTradeNo":"1"}"#, [false, false, false, true]),
            (r#"{"body":"attach=1"}"#, [false, false, false, true]),
            (r#"{"MsgType":"text"}"#, [false, false, true, true]),
            (r#"{"outTradeNo":"1","tradeState":"CLOSED"}"#, [false, false, true, true]),
            ("{\"resultCode\":\"SUCCESS\"\r}", [false, true, true, true]),
        ] {
            let is_refused = |verdict: Verdict| verdict.forbidden_member(event.as_bytes()).is_some();
            let verdicts = [AnyEvent, NoNotice, NoImitation, NoImitation.unconfirmed()];
            assert_eq!(verdicts.map(is_refused), expected, "{event}");
        }
    }
}
