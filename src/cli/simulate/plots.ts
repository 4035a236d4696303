import { LineChart } from "echarts/charts";
import { GridComponent, LegendComponent, TitleComponent } from "echarts/components";
import { init, use } from "echarts/core";
import { SVGRenderer } from "echarts/renderers";

use([LineChart, GridComponent, LegendComponent, TitleComponent, SVGRenderer]);

export interface PlotLine {
  readonly name: string;
  readonly points: readonly (readonly [x: number, y: number])[];
  /** Draws the line dashed, so that an identical line behind it stays visible. */
  readonly isDashed?: boolean;
}

export interface PlotAxes {
  readonly x: string;
  readonly y: string;
  /** Whether the y values are percentages. If so, lines are step curves, and the unnamed y axis ends at 100. */
  readonly isShare?: boolean;
}

/** Colours in CSS. An image inside a page can also use `var(--name)`. */
export interface PlotColours {
  readonly back: string;
  readonly text: string;
  readonly muted: string;
  readonly grid: string;
  /** The colours of the lines, in order. */
  readonly lines: readonly string[];
}

/** The default colours, for a standalone image that cannot use the CSS variables of a page. */
const onWhite: PlotColours = {
  back: "#ffffff",
  text: "#1b1f24",
  muted: "#59636e",
  grid: "#dfe3e8",
  lines: ["#2468b8", "#a35a00", "#167a6b", "#8a4baf", "#b03a6c", "#5b7314"],
};

/** Renders an SVG image. An empty title takes no space. */
export function renderPlot(
  title: string,
  lines: readonly PlotLine[],
  axes: PlotAxes,
  { back, grid, lines: color, muted, text }: PlotColours = onWhite,
): string {
  const chart = init(null, null, { renderer: "svg", ssr: true, width: 760, height: title === "" ? 300 : 340 });
  const axis = {
    nameLocation: "middle",
    nameTextStyle: { color: muted, fontSize: 13 },
    axisLabel: { color: muted, fontSize: 13 },
    axisLine: { lineStyle: { color: grid } },
    axisTick: { show: false },
  } as const;
  chart.setOption({
    animation: false,
    backgroundColor: back,
    color: [...color],
    textStyle: { fontFamily: "system-ui, sans-serif" },
    title: { text: title, left: "center", textStyle: { color: text, fontSize: 15 } },
    ...(lines.length > 1
      ? { legend: { bottom: 0, icon: "rect", itemHeight: 3, itemGap: 40, textStyle: { color: text, fontSize: 13 } } }
      : {}),
    grid: { left: 70, right: 30, top: title === "" ? 12 : 45, bottom: lines.length > 1 ? 75 : 55 },
    xAxis: { ...axis, type: "value", name: axes.x, nameGap: 30, splitLine: { show: false } },
    yAxis: {
      ...axis,
      type: "value",
      splitLine: { lineStyle: { color: grid } },
      ...(axes.isShare
        ? { max: 100, axisLabel: { ...axis.axisLabel, formatter: "{value} %" } }
        : { name: axes.y, nameGap: 50 }),
    },
    series: lines.map(({ isDashed = false, name, points }) => ({
      type: "line",
      name,
      data: points,
      showSymbol: false,
      step: axes.isShare && "end",
      lineStyle: { width: 2, type: isDashed ? "dashed" : "solid" },
    })),
  });
  const svg = chart.renderToSVGString();
  chart.dispose();
  return svg;
}
