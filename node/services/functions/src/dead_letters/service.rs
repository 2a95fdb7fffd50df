//! The `DeadLetters` gRPC service: permissions and audit entries.

use tonic::{Request, Response, Status};
use yunbase_auth::grpc::Authenticator;
use yunbase_base::audit::record::Act;
use yunbase_base::roles::Action;
use yunbase_server_proto::dead_letters_server;
use yunbase_server_proto::{
    DiscardDeadLettersRequest, DiscardDeadLettersResponse, ListDeadLettersRequest, ListDeadLettersResponse,
    RetryDeadLetterRequest, RetryDeadLetterResponse,
};

use super::DeadLetters;

pub(crate) struct DeadLetterService {
    pub(crate) letters: DeadLetters,
    pub(crate) authenticator: Authenticator,
}

impl dead_letters_server::DeadLetters for DeadLetterService {
    async fn list_dead_letters(
        &self,
        request: Request<ListDeadLettersRequest>,
    ) -> Result<Response<ListDeadLettersResponse>, Status> {
        let (args, method) = (request.get_ref(), "DeadLetters/ListDeadLetters");
        let begun = self.authenticator.begin(&request, method, Action::FunctionRead, &args.env);
        let (call, limit) = (begun.await?, args.limit as usize);
        let listed = self.letters.list(&call.scope, &args.function, &args.after, limit);
        call.reply(listed.await)
    }

    async fn retry_dead_letter(
        &self,
        request: Request<RetryDeadLetterRequest>,
    ) -> Result<Response<RetryDeadLetterResponse>, Status> {
        let (args, method) = (request.get_ref(), "DeadLetters/RetryDeadLetter");
        let begun = self.authenticator.begin(&request, method, Action::DataWrite, &args.env);
        let call = begun.await?;
        let outcome = self.letters.retry(&call.scope, &args.id).await;
        let detail = match &outcome {
            Ok(retried) if !retried.found => "not found",
            Ok(retried) if !retried.error.is_empty() => "the letter remains",
            _ => "",
        };
        let act = Act::new("function.retry_dead_letter", &args.id).with(detail);
        Ok(Response::new(call.finish(act, outcome).await?))
    }

    async fn discard_dead_letters(
        &self,
        request: Request<DiscardDeadLettersRequest>,
    ) -> Result<Response<DiscardDeadLettersResponse>, Status> {
        let (args, method) = (request.get_ref(), "DeadLetters/DiscardDeadLetters");
        let begun = self.authenticator.begin(&request, method, Action::DataWrite, &args.env);
        let call = begun.await?;
        let outcome = self.letters.discard(&call.scope, &args.ids).await;
        let detail = outcome.as_ref().map(|count| format!("{count} discarded"));
        let act = Act::new("function.discard_dead_letters", args.ids.join(","));
        let act = act.with(detail.unwrap_or_default());
        let discarded = call.finish(act, outcome).await? as u32;
        Ok(Response::new(DiscardDeadLettersResponse { discarded }))
    }
}
