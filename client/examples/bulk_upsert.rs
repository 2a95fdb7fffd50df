//! Books a delivery with one bulk write, reports the rows that were refused, and lists the categories.
//!
//! Start `yunbase dev`, then run `cargo run -p yunbase-client --example bulk_upsert -- .yunbase`.
#![allow(clippy::print_stdout)]

use std::error::Error;

use yunbase_client::bson::{Document, doc};
use yunbase_client::filter::{gt, id};
use yunbase_client::update::inc;
use yunbase_client::{Client, Updated, Write, Written};

const PRODUCTS: &str = "example_products";

pub(crate) async fn run(client: &Client) -> Result<(), Box<dyn Error>> {
    client.create_collection(PRODUCTS).await?;
    let products = client.collection::<Document>(PRODUCTS);
    products.put("tea", &doc! { "category": "drinks", "stock": 5 }).await?;
    products.put("salt", &doc! { "category": "spices", "stock": "plenty" }).await?;

    let delivery = [("tea", "drinks", 40), ("salt", "spices", 10), ("rice", "grains", 25), ("rice", "grains", 5)];
    let writes = delivery.map(|(name, category, count)| {
        Write::upsert(id(name), inc("stock", count).set_on_insert("category", category))
    });
    // The stock of salt is not a number. That write is refused, and the others take effect.
    for ((name, ..), result) in delivery.into_iter().zip(products.bulk_write(writes).await) {
        match result {
            Ok(Written::Updated(Updated { upserted_id: Some(_), .. })) => println!("{name}: added"),
            Ok(_) => println!("{name}: restocked"),
            Err(error) => println!("{name}: {error}"),
        }
    }

    let categories: Vec<String> = products.distinct("category", gt("stock", 25)).await?;
    assert_eq!(categories, ["drinks", "grains"]);
    client.drop_collection(PRODUCTS).await?;
    Ok(())
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let folder = std::env::args().nth(1).unwrap_or_else(|| ".yunbase".to_owned());
    run(&Client::from_dev_json(folder).await?).await
}
