//! Tests of whole nodes: real processes, real disks, real connections.
#![allow(clippy::unwrap_used, clippy::print_stdout, missing_docs)]

mod cluster;
mod hosts;
mod s3_client;
mod t10_serve;
mod t15_console;
mod t20_cities;
mod t22_sdk;
mod t25_movement;
mod t30_cluster;
mod t35_removal;
mod t36_divergence;
mod t37_required_upgrade;
mod t38_disk_snapshots;
mod t40_files;
mod t45_departure;
mod t50_kill;
mod t55_cut_off;
mod t60_garbage;
mod t70_operators;
mod t70_transactions;
mod t75_drill;
mod t80_s3;
mod t80_transfer;
mod t90_credentials;
mod t90_overload;
mod t90_visibility;
mod transfer_client;
