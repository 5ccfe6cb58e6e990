//! `/db/optimize`, which refreshes outdated planner statistics.

use hyper::StatusCode;
use service::{Permission, Service};

use crate::endpoint::PathMatch::Exactly;
use crate::endpoint::RouteHandler::Open;
use crate::endpoint::{ApiRoute, HandlerResult, POST, json_route, with_served_by};
use crate::failure;
use crate::request::ApiRequest;
use crate::response::ApiResponse;

/// The routes handled by this module.
#[rustfmt::skip]
pub const ROUTES: &[ApiRoute] = &[
    json_route("/db/optimize", Exactly, POST, Permission::Optimize, Open(|request, backend| Box::pin(handle_optimize(request, &backend.service)))),
];

async fn handle_optimize(request: &mut ApiRequest, service: &Service) -> HandlerResult {
    // rqlite examines only `limit` rows of each index. We validate the parameter like rqlite, but examine all rows.
    if let Some(text) = request.params.text("limit") {
        let invalid = |reason: String| ApiResponse::failure(StatusCode::BAD_REQUEST, reason);
        let limit: i64 = text
            .parse()
            .map_err(|_| invalid("limit is not a valid integer".to_owned()))?;
        if !(0..=i32::MAX.into()).contains(&limit) {
            return Err(invalid(format!("invalid analysis limit: {limit}")).into());
        }
    }
    let served = service.optimize(&request.caller).await;
    let served = served.map_err(|error| failure::operation_error(request, "", &error))?;
    let response = ApiResponse::json(format!("{{\"tables_optimized\":{}}}\n", served.response).into_bytes());
    Ok(with_served_by(request, response, served.served_by.as_deref()))
}
