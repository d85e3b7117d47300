// A site that logs no requests. It knows nothing of Ouro, apart from the recipe's handler of SIGTERM.

const app = require("express")();

app.use((_, response, next) => {
  response.set("X-Pod", process.env.POD);
  next();
});
app.get("/", (_, response) => response.send("Welcome"));
app.get("/pages/:number", (request, response) => response.json({ product: Number(request.params.number) }));
app.get("/healthz", (_, response) => response.send("ok"));
app.listen(process.env.PORT, "127.0.0.1", () => console.log("listening"));

process.on("SIGTERM", () => setTimeout(() => process.exit(), 2000));
