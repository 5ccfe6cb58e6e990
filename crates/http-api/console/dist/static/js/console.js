var $,Xr,Jn,Be,zn,an,Zr,on,eo,Yn,Qn,_a,Rt=Symbol.for("pv"),ln={},cn=[],ya=/^m(i|n|o|s|text|space)$/,to=Array.isArray,Xn=cn.slice,Ye=Object.assign;function Je(e){
e&&e.parentNode&&e.remove()}function no(e,t,n){var o,a,s,i={},l=arguments.length;for(s in t)s=="key"?o=t[s]:s=="ref"&&typeof e!="function"?a=t[s]:i[s]=t[s];return l>
2&&(i.children=l>3?Xn.call(arguments,2):n),$t(e,i,o,a,null)}function $t(e,t,n,o,a){var s={type:e,props:t,key:n,ref:o,__k:null,__:null,__b:0,__e:null,__c:null,constructor:Rt,__v:a||++Xr,__i:-1,__u:0};return!a&&$.vnode&&$.
vnode(s),s}function x(e){return e.children}function dt(e,t){this.props=e,this.context=t,this.__g=0}function Xe(e,t){if(t!=null){for(var n;t<e.__k.length;t++)if((n=e.__k[t])&&
n.__e)return n.__e;if(typeof e.type!="function"||e.props.__P)return null}return e.__&&Xe(e.__,e.__i+1)}function Jr(e){(8&e.__g||(e.__g|=8,Be.push(e),an++))&&zn==
$.debounceRendering||((zn=$.debounceRendering)||queueMicrotask)(ro)}function ro(){try{for(var e,t,n,o,a,s,i,l=1;Be.length;)if($.__k&&$.__k(),Be.length>l&&Be.sort(
Zr),e=Be.shift(),l=Be.length,e&&8&e.__g&&(a=e.__P)&&(o=(t=e.__v).__e,s=[],i=[],(n=Ye({constructor:Rt},t)).__v=t.__v+1,$.vnode&&$.vnode(n),Zn(a,n,t,e.__n,a.namespaceURI,
32&t.__u?[o]:null,s,o||Xe(t),32&t.__u,i),n.__v=t.__v,n.__.__k[n.__i]=n,io(s,n,i),t.__=t.__e=null,n.__e!=o))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=null,n.__k.
some(function(c){return c&&(n.__e=c.__e)})}finally{(an=Be.length)&&(zn||queueMicrotask)(ro)}}function oo(e,t,n,o,a,s,i,l,c,p,u){var h,m,d,f,g,v,b,y=o.__k||cn;for(to(
t)||(t=[t]),c=wa(n,t,y,c,v=t.length),h=0;h<v;h++)(d=n.__k[h])!=null&&(m=~d.__i&&y[d.__i]||ln,d.__i=h,b=Zn(e,d,m,a,s,i,l,c,p,u),f=d.__e,(m.ref!=d.ref||8&m.__u)&&
(m.ref&&er(m.ref,null,d,m),d.ref&&u.push(d.ref,d.__c||f,d)),g=g||f,!(4&d.__u)||d.__v&&c&&c==m.__e&&typeof d.type=="function"?typeof d.type=="function"&&b!==void 0?
c=b:f&&(c=f.nextSibling):c=so(d,c,e,!m.__v),m.__&&(m.__=m.__e=null),d.__u&=-21);return n.__e=g,c}function wa(e,t,n,o,a){var s,i,l,c,p,u,h,m,d,f=n.length,g=f,v=0,
b=0,y=e.__k=Array(a);for(s=0;s<a;s++)(i=t[s])!=null&&typeof i!="boolean"&&typeof i!="function"?(typeof i!="object"||i.constructor===String?i=y[s]=$t(null,i):to(
i)?i=y[s]=$t(x,{children:i}):i.constructor===Rt&&i.__b?i=y[s]=$t(i.type,i.props,i.key,i.ref,i.__v):y[s]=i,c=s+v,i.__=e,i.__b=e.__b+1,l=null,~(p=i.__i=xa(i,n,c,g))&&
(g--,(l=n[p])&&(l.__u|=2)),l&&l.__v?(i.__u|=16,p==c-1?v--:p==c+1?v++:p!=c&&(p>c?v--:v++,b=1)):(~p||(a>f?v--:a<f&&v++),typeof i.type!="function"&&(i.__u|=4))):y[s]=
null;if(b){for(u=[],h=[],s=0;s<a;s++)if((i=y[s])&&16&i.__u){for(v=0,m=u.length;v<m;)u[d=v+m>>1]<i.__i?v=d+1:m=d;u[v]=i.__i,h[s]=v+1}for(v=u.length;s--;)h[s]&&(h[s]==
v?v--:y[s].__u|=4)}if(g)for(s=0;s<f;s++)!(l=n[s])||2&l.__u||(l.__e==o&&(o=Xe(l)),tr(l,l));return o}function so(e,t,n,o){var a,s,i,l,c;if(typeof e.type=="functio\
n"){if(e.props.__P)return t;if(a=e.__k)for(s=0;s<a.length;s++)(i=a[s])&&(i.__=e,t=so(i,t,n,!1));return t}for(t&&!t.parentNode&&(t=Xe(e))&&!t.parentNode&&(t=null),
l=e.__e,c=t;c&&c.nodeType==8;)c=c.nextSibling;for(l!=c&&(!o&&n.moveBefore&&l.parentNode?n.moveBefore(l,t):n.insertBefore(l,t||null)),t=l;(t=t&&t.nextSibling)&&t.
nodeType==8&&!t.data.startsWith("$s"););return t}function xa(e,t,n,o){var a,s=e.key,i=e.type,l=t[n],c=l&&!(2&l.__u);if(l===null&&s==null||c&&s==l.key&&i==l.type)return n;if(o>(c?1:0)){for(a=n-1;a>=0;a--)if((l=
t[a])&&!(2&l.__u)&&s==l.key&&i==l.type)return a;for(a=n+1;a<t.length;a++)if((l=t[a])&&!(2&l.__u)&&s==l.key&&i==l.type)return a}return-1}function Yr(e,t,n){n==null&&
(n=""),t[0]=="-"?e.setProperty(t,n):e[t]=n}function rn(e,t,n,o,a){var s,i;if(t=="style")if(typeof n=="string")e.style.cssText=n;else{if(typeof o=="string"&&(e.style.
cssText=o=""),o)for(t in o)n&&t in n||Yr(e.style,t);if(n)for(t in n)o&&n[t]===o[t]||Yr(e.style,t,n[t])}else if(t[0]=="o"&&t[1]=="n")typeof n!="function"&&(n=null),
(e.__e||(e.__e={}))[t]=n,n&&typeof o=="function"||(i=Qn[t]||(Qn[t]=Sa(t)),(e.__a||(e.__a={}))[t]=Yn,s=t!=(t=t.replace(eo,"$1")),(t=t.slice(2))[0]<"a"&&(t=t.toLowerCase()),
n?e.addEventListener(t,i,s):e.removeEventListener(t,i,s));else{if(a=="http://www.w3.org/2000/svg")t=t.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(t!=
"width"&&t!="height"&&t!="href"&&t!="list"&&t!="form"&&t!="tabIndex"&&t!="download"&&t!="rowSpan"&&t!="colSpan"&&t!="role"&&t!="popover"&&t in e)try{return void(e[t]=
n??"")}catch{}if(typeof n=="function")return;n==null||n===!1&&t[4]!="-"?e.removeAttribute(t):e.setAttribute(t,t=="popover"&&n==1?"":n)}}function Sa(e){return function(t){
var n=this.__e;if(n){if(n=n[e],t[on]==null)t[on]=Yn++;else if(t[on]<this.__a[e])return;return n($.event?$.event(t):t)}}}function Zn(e,t,n,o,a,s,i,l,c,p){var u,h,
m,d,f,g,v,b,y,M,P,q,Te,C,B,Ue,re,Me,S=t.type;if(t.constructor!==Rt)return null;128&n.__u&&(c=32&n.__u,u=n.__c.__z)&&(t.__u|=c,h=s=[],u.nodeType==8?l=sn(u,s):s.push(
u),l=s[0]||l),(u=$.__b)&&u(t);e:if(typeof S=="function"){m=i.length;try{if(b=t.props,y=(u=S.prototype)&&u.render,M=(u=S.contextType)&&o[u.__c],P=u?M?M.props.value:
u.__:o,(d=n.__c)?(t.__c=d,2&d.__g&&(d.__g|=1)):(y?t.__c=d=new S(b,P):(t.__c=d=new dt(b,P),d.constructor=S,d.render=Ta),M&&M.sub(d),d.state||(d.state={}),d.__n=o,
d.__g|=8,d.__h=[],d.__k=[]),y&&(d.__s||(d.__s=d.state),S.getDerivedStateFromProps&&(d.__s==d.state&&(d.__s=Ye({},d.__s)),Ye(d.__s,S.getDerivedStateFromProps(b,d.
__s)))),f=d.props,g=d.state,d.__v=t,n.__c){if(b!==f&&y&&!S.getDerivedStateFromProps&&d.componentWillReceiveProps&&d.componentWillReceiveProps(b,P),t.__v==n.__v&&
!(8&d.__g)||!(4&d.__g)&&d.shouldComponentUpdate&&d.shouldComponentUpdate(b,d.__s,P)===!1){t.__v!=n.__v&&(d.props=b,d.state=d.__s,d.__g&=-9),t.__e=n.__e,t.__k=n.
__k,t.__k.some(function(T){T&&(T.__=t)}),cn.push.apply(d.__h,d.__k),d.__k=[],d.__h.length&&i.push(d),l=Xe(n);break e}d.componentWillUpdate&&d.componentWillUpdate(
b,d.__s,P),y&&d.componentDidUpdate&&d.__h.push(function(){d.componentDidUpdate(f,g,v)})}else y&&!S.getDerivedStateFromProps&&d.componentWillMount&&d.componentWillMount(),
y&&d.componentDidMount&&d.__h.push(d.componentDidMount);d.context=P,d.props=b,d.__P=e,d.__g&=-5,q=$.__r,Te=y?1:25;do d.__g&=-9,q&&q(t),u=d.render(d.props,d.state=
d.__s,d.context);while(8&d.__g&&--Te);y&&(cn.push.apply(d.__h,d.__k),d.__k=[]),d.state=d.__s,d.getChildContext&&(o=Ye({},o,d.getChildContext())),y&&n.__c&&d.getSnapshotBeforeUpdate&&
(v=d.getSnapshotBeforeUpdate(f,g)),C=u&&u.type===x&&u.key==null?u.props.children:u,b.__P&&(u=l,a=(e=b.__P).namespaceURI,c=s=null,n.props&&n.props.__P!=e&&(n.__k.
some(function(T){T&&tr(T,T)}),n.__k=null),l=n.__k&&Xe(n,0)),l=oo(e,C,t,n,o,a,s,i,l,c,p),b.__P&&(t.__e=null,l=u),t.__u&=-161,h&&h.some(Je),d.__h.length&&i.push(d),
1&d.__g&&(d.__g&=-4)}catch(T){if(i.length=m,t.__v=null,c||s)if(T&&T.then){if(t.__u|=128|c,s){for(~(re=s.indexOf(l||void 0))||(re=s.length);(Me=s[re-1])&&Me.nodeType==
8;)re--;for(;re<s.length;re++)if(Me=s[re])if(s[re]=null,B){if(Me==Ue)break}else{if(Me.nodeType!=8)break;Me.data.startsWith("$s")&&(Ue=sn(B=Me))}}if(!B){for(;l&&
l.nodeType==8&&l.nextSibling;)l=l.nextSibling;B=l}(u=sn(B=t.__c.__z||(t.__c.__z=B)))?(t.__e=B,l=u):t.__e=l,l=l&&l.nextSibling}else s&&s.some(Je);else t.__e=n.__e;
t.__k||(t.__k=n.__k||[]),t.__k.some(function(W){W&&(W.__=t)}),T&&T.then||ao(t),(u=n.__c)&&u.__v!=t&&((t.__c=u).__v=t),$.__e(T,t,n)}}else l=t.__e=ka(n.__e,t,n,o,
a,s,i,c,p,e);return(u=$.diffed)&&u(t),l}function sn(e,t){if(e&&e.nodeType==8&&e.data.startsWith("$s"))for(var n=1;e=e.nextSibling;){if(e.nodeType==8){if(e.data.
startsWith("$s"))n++;else if(e.data.startsWith("/$s")&&!--n)return e}t&&t.push(e)}}function ao(e){e&&(e.__c&&(e.__c.__g|=4),e.__k&&e.__k.some(ao))}function io(e,t,n){
for(var o=0;o<n.length;)er(n[o++],n[o++],n[o++]);$.__c&&$.__c(t,e),e.some(function(a){try{e=a.__h,a.__h=[],e.some(function(s){s.call(a)})}catch(s){$.__e(s,a.__v)}})}
function ka(e,t,n,o,a,s,i,l,c,p){var u,h,m,d,f,g,v,b,y=n.props||ln,M=t.props,P=t.type;if(P=="svg"?a="http://www.w3.org/2000/svg":P=="math"?a="http://www.w3.org/\
1998/Math/MathML":a||(a="http://www.w3.org/1999/xhtml"),s){for(u=0;u<s.length;u++)if((f=s[u])&&(P?f.localName==P:f.nodeType==3)){e=f,s[u]=null;break}}if(!e){if(b=
p.ownerDocument||document,!P)return b.createTextNode(M);e=b.createElementNS(a,P,M.is?M:p),l&&($.__m&&$.__m(t,s),l=!1),s=null}if(P){if(p=P=="template"&&e.content||
e,s=P=="textarea"&&M.defaultValue!=null?null:s&&Xn.call(p.childNodes),!l&&s)for(y={},u=0;u<e.attributes.length;u++)y[(f=e.attributes[u]).name]=f.value;for(u in y)
f=y[u],u=="dangerouslySetInnerHTML"?m=f:u=="children"||u in M||u=="value"&&"defaultValue"in M||u=="checked"&&"defaultChecked"in M||rn(e,u,null,f,a);for(u in M)f=
M[u],u=="children"?d=f:u=="dangerouslySetInnerHTML"?h=f:u=="value"?g=f:u=="checked"?v=f:l&&typeof f!="function"||y[u]===f||rn(e,u,f,y[u],a);h?(l||m&&(h.__html==
m.__html||h.__html==e.innerHTML)||(e.innerHTML=h.__html),t.__k=[]):(m&&(e.textContent=""),(P=="foreignObject"||a=="http://www.w3.org/1998/Math/MathML"&&ya.test(
P))&&(a="http://www.w3.org/1999/xhtml"),oo(p,d,t,n,o,a,s,i,s?s[0]:n.__k&&Xe(n,0),l,c),s&&s.some(Je)),l&&P!="textarea"||(u="value",P=="progress"&&g==null?e.removeAttribute(
u):g==null||g===e[u]&&(P!="progress"||g)||rn(e,u,g,y[u],a),u="checked",v!=null&&v!=e[u]&&rn(e,u,v,y[u],a))}else y===M||l&&e.data==M||(e.data=M);return e}function er(e,t,n,o){
try{typeof e=="function"?t?t.__x=e(t)||1:o&&(o=o.__c||o.__e)&&(t=o.__x)&&(o.__x=null,typeof t=="function"?t():e(null)):e.current=t}catch(a){$.__e(a,n)}}function tr(e,t,n){
var o,a,s,i;if($.unmount&&$.unmount(e),!(o=e.ref)||o.current&&o.current!=e.__e||er(o,null,t,e),o=e.__c){if(o.componentWillUnmount)try{o.componentWillUnmount()}catch(l){
$.__e(l,t)}o.__P=o.__n=null}if(o=e.__k)for(i=0;i<o.length;i++)o[i]&&tr(o[i],t,typeof e.type!="function"||n&&!e.props.__P);n||((o=e.__c)&&(o=o.__z)&&(a=sn(o,s=[]))&&
(o==e.__e&&s.some(Je),Je(a),Je(o)),Je(e.__e)),e.__e=e.__c=e.__=null}function Ta(e,t,n){return this.constructor(e,n)}function lo(e,t){var n,o,a,s;$.__&&$.__(e,t),
t.nodeType==9&&(t=t.documentElement),o=(n=e&&32&e.__u)?null:t.__k,t.__k=$t(x,{children:[e]}),a=[],s=[],Zn(t,t.__k,o||ln,ln,t.namespaceURI,o?null:t.firstChild?Xn.
call(t.childNodes):null,a,o?o.__e:t.firstChild,n,s),io(a,t.__k,s),t.__k.props.children=null}$={__e:function(e,t,n,o){for(var a,s,i;t=t.__;)if((a=t.__c)&&(t=a.__v)&&!(1&a.__g)){a.__g|=4;try{if((i=(s=a.constructor)&&s.getDerivedStateFromError)&&a.setState(
s.getDerivedStateFromError(e)),a.componentDidCatch&&(a.componentDidCatch(e,o||{}),i=1),i&&8&a.__g)return void(a.__g|=2)}catch(l){e=l}}throw an=0,e}},Xr=0,Jn=function(e){
return e!=null&&e.constructor===Rt},dt.prototype.setState=function(e,t){var n=this.__s;n&&n!=this.state||(n=this.__s=Ye({},this.state)),typeof e=="function"&&(e=
e(Ye({},n),this.props)),e&&(Ye(n,e),this.__v&&(t&&this.__k.push(t),Jr(this)))},dt.prototype.forceUpdate=function(e){this.__v&&(this.__g|=4,e&&this.__h.push(e),Jr(
this))},dt.prototype.render=x,Be=[],an=0,Zr=function(e,t){return e.__v.__b-t.__v.__b},on=Symbol(),eo=/(PointerCapture)$|Capture$/i,Yn=0,Qn={},_a=0;var bo,oe,co,nr=Object.is,Lt=0,vo=[],un=[],V=$,uo=V.__r,po=V.diffed,mo=V.__c,fo=V.unmount;function dn(e){var t=bo++;V.__h&&V.__h(oe,t,Lt||e),Lt=0;var n=oe.__H||
(oe.__H={__:[],__h:[]});return n.__[t]||(n.__[t]={})}function _(e){return Lt=1,Ca(yo,e)}function Ca(e,t,n){var o,a=dn(2);return a.t=e,a.__c||(a.__=[n?n(t):yo(void 0,
t),function(s){var i=(a.__N||a.__)[0],l=a.t(i,s);nr(i,l)||(a.__N=[l,a.__[1]],a.__c.setState({}))}],a.__c=oe,oe.__f||(oe.__f=!0,oe.shouldComponentUpdate=(o=oe.shouldComponentUpdate,
function(s,i,l){var c=this.__H;if(!c)return!0;var p=!1,u=this.props!=s;if(c.__.some(function(m){m.__N&&(p=!0,nr(m.__[0],m.__N[0])||(u=!0))}),o){var h=o.call(this,
s,i,l);return p?h||u:h}return!p||u}))),a.__}function L(e,t){var n=dn(3);!V.__s&&or(n.__H,t)&&(n.__P=!0,n.__=e,n.u=t,oe.__H.__h.push(n))}function ce(e,t){var n=dn(
4);!V.__s&&or(n.__H,t)&&(n.__P=!1,n.__=e,n.u=t,oe.__h.push(n))}function O(e){return Lt=5,he(function(){return{current:e}},[])}function he(e,t){var n=dn(7);return or(n.__H,t)&&(n.__=e(),n.__H=t),n.__}function pn(e,t){return Lt=8,he(function(){return e},t)}function _o(e){for(var t,n=[],o=function(){try{Pt(t)}catch(a){e?V.__e(a,{__:(t=t.__P)&&t.__v}):(t.__c=function(){throw a},n.push(t))}};t=un.shift();)o();un=n}function Ea(){
var e;do for(_o(1);e=vo.shift();){var t=e.__H;if(e.__P&&t)try{t.__h.some(Pt),t.__h.some(rr),t.__h=[]}catch(n){t.__h=[],V.__e(n,e.__v)}}while(un.length)}V.__k=_o,
V.__r=function(e){uo&&uo(e);var t=e.__c,n=t.__H;n&&(oe==t?t.__h=[]:(n.__h.some(Pt),n.__h.some(rr)),n.__h=[],n.__.some(function(o){o.__N&&(o.__=o.__N),o.u=o.__N=
void 0})),oe=t,bo=0},V.diffed=function(e){po&&po(e);var t=e.__c;t&&t.__H&&(t.__H.__h.length&&go(vo.push(t)),t.__H.__.some(function(n){n.u&&(n.__H=n.u)})),oe=null},
V.__c=function(e,t){t.some(function(n){try{n.__h.some(Pt),n.__h=n.__h.filter(function(o){return!o.__||rr(o)})}catch(o){n.__h=[function(){throw o}]}}),mo&&mo(e,t)},
V.unmount=function(e){fo&&fo(e);var t,n,o=e.__c;o&&o.__H&&(o.__H.__.some(function(a){try{if(a.__P&&a.__c){if(n===void 0){for(n=e.__;n&&(!n.__c||!n.__c.__P);)n=n.
__;n=n&&n.__c}a.__P=n,go(un.push(a))}else Pt(a)}catch(s){t=s}}),o.__H=void 0,t&&V.__e(t,o.__v))};var ho=typeof requestAnimationFrame=="function";function $a(e){
var t=function(){clearTimeout(n),ho&&cancelAnimationFrame(o),setTimeout(e)},n=setTimeout(t,35),o=ho&&requestAnimationFrame(t)}function go(e){e!=1&&co==V.requestAnimationFrame||
((co=V.requestAnimationFrame)||$a)(Ea)}function Pt(e){var t=e.__c;typeof t=="function"&&(e.__c=void 0,t())}function rr(e){e.__c=e.__()}function or(e,t){return!e||
e.length!=t.length||t.some(function(n,o){return!nr(n,e[o])})}function yo(e,t){return typeof t=="function"?t(e):t}var Ra=Symbol.for("preact-signals");function gn(){if(Ae>1)Ae--;else{var e,t=!1;for((function(){var a=fn;for(fn=void 0;a!==void 0;){var s=a.S;if(s.v===a.v)for(var i=s.
t;i!==void 0;i=i.x)i.i===a.i&&(i.i=s.i);a=a.o}})();Mt!==void 0;){var n=Mt;for(Mt=void 0,mn++;n!==void 0;){var o=n.u;if(n.u=void 0,n.f&=-3,!(8&n.f)&&xo(n))try{n.
c()}catch(a){t||(e=a,t=!0)}n=o}}if(mn=0,Ae--,t)throw e}}function ar(e){if(Ae>0)return e();sr=++Pa,Ae++;try{return e()}finally{gn()}}var Nt,I=void 0;function Ze(e){
var t=I,n=Nt;I=void 0,Nt=void 0;try{return e()}finally{I=t,Nt=n}}var Mt=void 0,Ae=0,mn=0,Pa=0,sr=0,fn=void 0,hn=0;function wo(e){if(I!==void 0){var t=e.n;if(t===
void 0||t.t!==I)return t={i:0,S:e,p:I.s,n:void 0,t:I,e:void 0,x:void 0,r:t},I.s!==void 0&&(I.s.n=t),I.s=t,e.n=t,32&I.f&&e.S(t),t;if(t.i===-1)return t.i=0,t.n!==
void 0&&(t.n.p=t.p,t.p!==void 0&&(t.p.n=t.n),t.p=I.s,t.n=void 0,I.s.n=t,I.s=t),t}}function K(e,t){this.v=e,this.i=0,this.n=void 0,this.t=void 0,this.l=0,this.W=
t?.watched,this.Z=t?.unwatched,this.name=t?.name}K.prototype.brand=Ra;K.prototype.h=function(){return!0};K.prototype.S=function(e){var t=this,n=this.t;n!==e&&e.
e===void 0&&(e.x=n,this.t=e,n!==void 0?n.e=e:Ze(function(){var o;(o=t.W)==null||o.call(t)}))};K.prototype.U=function(e){var t=this;if(this.t!==void 0){var n=e.e,
o=e.x;n!==void 0&&(n.x=o,e.e=void 0),o!==void 0&&(o.e=n,e.x=void 0),e===this.t&&(this.t=o,o===void 0&&Ze(function(){var a;(a=t.Z)==null||a.call(t)}))}};K.prototype.
subscribe=function(e){var t=this;return De(function(){var n=t.value;Ze(function(){return e(n)})},{name:"sub"})};K.prototype.valueOf=function(){return this.value};
K.prototype.toString=function(){return this.value+""};K.prototype.toJSON=function(){return this.value};K.prototype.peek=function(){var e=this;return Ze(function(){
return e.value})};Object.defineProperty(K.prototype,"value",{get:function(){var e=wo(this);return e!==void 0&&(e.i=this.i),this.v},set:function(e){if(e!==this.v){
if(mn>100)throw new Error("Cycle detected");(function(n){Ae!==0&&mn===0&&n.l!==sr&&(n.l=sr,fn={S:n,v:n.v,i:n.i,o:fn})})(this),this.v=e,this.i++,hn++,Ae++;try{for(var t=this.
t;t!==void 0;t=t.x)t.t.N()}finally{gn()}}}});function w(e,t){return new K(e,t)}function xo(e){for(var t=e.s;t!==void 0;t=t.n)if(t.S.i!==t.i||!t.S.h()||t.S.i!==t.
i)return!0;return!1}function So(e){for(var t=e.s;t!==void 0;t=t.n){var n=t.S.n;if(n!==void 0&&(t.r=n),t.S.n=t,t.i=-1,t.n===void 0){e.s=t;break}}}function ko(e){
for(var t=e.s,n=void 0;t!==void 0;){var o=t.p;t.i===-1?(t.S.U(t),o!==void 0&&(o.n=t.n),t.n!==void 0&&(t.n.p=o)):n=t,t.S.n=t.r,t.r!==void 0&&(t.r=void 0),t=o}e.s=
n}function et(e,t){K.call(this,void 0,t),this.x=e,this.s=void 0,this.g=hn-1,this.f=4}et.prototype=new K;et.prototype.h=function(){if(this.f&=-3,1&this.f)return!1;
if((36&this.f)==32||(this.f&=-5,this.g===hn))return!0;if(this.g=hn,this.f|=1,this.i>0&&!xo(this))return this.f&=-2,!0;var e=I;try{So(this),I=this;var t=this.x();
(16&this.f||this.v!==t||this.i===0)&&(this.v=t,this.f&=-17,this.i++)}catch(n){this.v=n,this.f|=16,this.i++}return I=e,ko(this),this.f&=-2,!0};et.prototype.S=function(e){
if(this.t===void 0){this.f|=36;for(var t=this.s;t!==void 0;t=t.n)t.S.S(t)}K.prototype.S.call(this,e)};et.prototype.U=function(e){if(this.t!==void 0&&(K.prototype.
U.call(this,e),this.t===void 0)){this.f&=-33;for(var t=this.s;t!==void 0;t=t.n)t.S.U(t)}};et.prototype.N=function(){if(!(2&this.f)){this.f|=6;for(var e=this.t;e!==
void 0;e=e.x)e.t.N()}};Object.defineProperty(et.prototype,"value",{get:function(){if(1&this.f)throw new Error("Cycle detected");var e=wo(this);if(this.h(),e!==void 0&&
(e.i=this.i),16&this.f)throw this.v;return this.v}});function ge(e,t){return new et(e,t)}function To(e){var t=e.j;if(e.j=void 0,typeof t=="function"){Ae++;var n=I;
I=void 0;try{t()}catch(o){throw e.f&=-2,e.f|=8,ir(e),o}finally{I=n,gn()}}}function ir(e){for(var t=e.s;t!==void 0;t=t.n)t.S.U(t);e.x=void 0,e.s=void 0,To(e)}function La(e){
if(I!==this)throw new Error("Out-of-order effect");ko(this),I=e,this.f&=-2;try{8&this.f&&ir(this)}finally{gn()}}function pt(e,t){this.x=e,this.j=void 0,this.s=void 0,
this.u=void 0,this.f=32,this.name=t?.name,Nt&&Nt.push(this)}pt.prototype.c=function(){var e=this.S();try{if(8&this.f||this.x===void 0)return;var t=this.x();typeof t==
"function"&&(this.j=t)}finally{e()}};pt.prototype.S=function(){if(1&this.f)throw new Error("Cycle detected");this.f|=1,this.f&=-9,To(this),So(this),Ae++;var e=I;
return I=this,La.bind(this,e)};pt.prototype.N=function(){2&this.f||(this.f|=2,this.u=Mt,Mt=this)};pt.prototype.d=function(){this.f|=8,1&this.f||ir(this)};pt.prototype.
dispose=function(){this.d()};function De(e,t){var n=new pt(e,t);try{n.c()}catch(a){throw n.d(),a}var o=n.d.bind(n);return o[Symbol.dispose]=o,o}var Co,vn,bn,Na=typeof window<"u"&&!!window.__PREACT_SIGNALS_DEVTOOLS__;var Eo=[];De(function(){Co=this.N})();function mt(e,t){$[e]=t.bind(null,$[e]||function(){})}function At(e){if(bn){var t=bn;bn=void 0,t()}bn=e&&e.S()}function $o(e){
var t=this,n=e.data,o=Aa(n);o.name="ReactiveDom",o.value=n;var a=he(function(){for(var l=t,c=t.__v;c=c.__;)if(c.__c){c.__c.__$f|=4;break}var p=ge(function(){var d=o.
value.value;return d===0?0:d===!0?"":d||""}),u=ge(function(){return!Array.isArray(p.value)&&!Jn(p.value)}),h=De(function(){if(this.N=Ro,u.value){var d=p.value;l.
__v&&l.__v.__e&&l.__v.__e.nodeType===3&&(l.__v.__e.data=d)}}),m=t.__$u.d;return t.__$u.d=function(){h(),m.call(this)},[u,p]},[]),s=a[0],i=a[1];return s.value?i.
peek():i.value}$o.displayName="ReactiveTextNode";Object.defineProperties(K.prototype,{constructor:{configurable:!0,value:no(x,null).constructor},type:{configurable:!0,
value:$o},props:{configurable:!0,get:function(){var e=this;return{data:{get value(){return e.value}}}}},__b:{configurable:!0,value:1}});mt("__b",function(e,t){if(At(),
vn=void 0,typeof t.type=="string"){var n,o=t.props;for(var a in o)if(a!=="children"){var s=o[a];s instanceof K&&(n||(t.__np=n={}),n[a]=s,o[a]=s.peek())}}e(t)});
mt("__r",function(e,t){if(e(t),t.type!==x){At();var n,o=t.__c;o&&(o.__$f&=-2,(n=o.__$u)===void 0&&(o.__$u=n=(function(a,s){var i;return De(function(){i=this},{name:s}),
i.c=a,i})((function(a){return function(){var s;Na&&((s=this.y)==null||s.call(this)),a.__$f|=1,a.setState({})}})(o),typeof t.type=="function"?t.type.displayName||
t.type.name:""))),vn=o,At(n)}});mt("__e",function(e,t,n,o){At(),vn=void 0,e(t,n,o)});mt("diffed",function(e,t){At(),vn=void 0;var n;if(typeof t.type=="string"&&
(n=t.__e)){var o=t.__np,a=t.props,s=n.U;if(s)for(var i in s){var l=s[i];l===void 0||o&&i in o||(l.d(),s[i]=void 0)}if(o){s||(s={},n.U=s);for(var c in o){var p=s[c],
u=o[c];p===void 0?(p=Ma(n,c,u,a),s[c]=p):p.o(u,a)}}}e(t)});function Ma(e,t,n,o){var a=t in e&&e.ownerSVGElement===void 0,s=w(n);return{o:function(i,l){s.value=i,
o=l},d:De(function(){this.N=Ro;var i=s.value.value;o[t]!==i&&(o[t]=i,a?e[t]=i:i!=null&&(i!==!1||t[4]==="-")?e.setAttribute(t,i):e.removeAttribute(t))})}}mt("unm\
ount",function(e,t){if(typeof t.type=="string"){var n=t.__e;if(n){var o=n.U;if(o){n.U=void 0;for(var a in o){var s=o[a];s&&s.d()}}}var i=t.__np;if(i){var l=t.props;
for(var c in i)l[c]=i[c]}t.__np=void 0}else{var p=t.__c;if(p){p.__$f|=8;var u=p.__$u;u&&(p.__$u=void 0,u.d())}}e(t)});mt("__h",function(e,t,n,o){o<3&&(t.__$f|=2),
e(t,n,o)});dt.prototype.shouldComponentUpdate=function(e,t){if(this.__R)return!0;var n=this.__$u,o=n&&n.s!==void 0;for(var a in t)return!0;if(this.__f||typeof this.
u=="boolean"&&this.u===!0){var s=2&this.__$f;if(!(o||s||4&this.__$f)||1&this.__$f)return!0}else if(!(o||4&this.__$f)||3&this.__$f)return!0;for(var i in e)if(i!==
"__source"&&e[i]!==this.props[i])return!0;for(var l in this.props)if(!(l in e))return!0;return!1};function Aa(e,t){return he(function(){return w(e,t)},[])}var Da=function(e){queueMicrotask(function(){queueMicrotask(e)})};function Oa(){ar(function(){for(var e;e=Eo.shift();)Co.call(e)})}function Ro(){Eo.push(this)===1&&($.requestAnimationFrame||Da)(Oa)}var He=w(null),z=class extends Error{constructor(n,o){super(o);this.status=n}status},Ce=class extends Error{},qa={401:"Permission denied.",404:"This node does n\
ot support this operation.",503:"The node is overloaded or has no leader."},ue=e=>new URL(`..${e}`,location.href).href;function lr(){let e=He.value;if(!e)return{};
let t=new TextEncoder().encode(`${e.name}:${e.password}`);return{authorization:`Basic ${btoa(String.fromCharCode(...t))}`}}async function ne(e,t={}){let n;try{n=
await fetch(ue(e),{...t,headers:{"x-quorlite-console":"1",...lr(),...t.headers},credentials:He.value?"omit":"same-origin",cache:"no-store"})}catch(a){throw t.signal?.
aborted?a:new Ce("The node is unreachable.")}if(n.ok)return n;if([502,503,504].includes(n.status)&&!n.headers.has("x-rqlite-version"))throw new Ce(`The node is \
unreachable. A gateway returned HTTP ${n.status}.`);let o=(await n.text().catch(()=>"")).trim();throw new z(n.status,o||qa[n.status]||`The node returned HTTP ${n.
status}.`)}async function ee(e,t){return(await ne(e,t)).json()}async function*_n(e){let t=e.body?.pipeThrough(new TextDecoderStream).getReader();for(let n="";t;){
let{value:o="",done:a}=await t.read(),s=(n+o).split(`
`);if(n=a?"":s.pop()??"",yield*s.filter(i=>i!==""),a)return}}function yn(e,t={}){let n=a=>`'${a.replaceAll("'","'\\''")}'`,o=["curl"];return t.method&&o.push("-\
X",t.method),t.type&&o.push("-H",n(`Content-Type: ${t.type}`)),t.body!==void 0&&o.push("--data-binary",n(t.body)),[...o,n(ue(e))].join(" ")}function Po(e){let t=new Map;for(let n of e.split(`
`)){let o=n.lastIndexOf(" ");o>0&&!n.startsWith("#")&&t.set(n.slice(0,o),Number(n.slice(o+1)))}return t}function*wn(e,t){for(let[n,o]of e)n===t?yield["",o]:n.startsWith(
`${t}{`)&&(yield[n.slice(t.length+1,-1),o])}var cr=(e,t)=>new RegExp(`(?:^|,)${t}="((?:[^"\\\\]|\\\\.)*)"`).exec(e)?.[1]??"";function Lo(e,t,n,o,a=""){let s=[];
for(let[p,u]of wn(n,`${o}_bucket`)){if(!p.includes(a))continue;let h=cr(p,"le"),m=u-(t.get(`${o}_bucket{${p}}`)??0);s.push([h==="+Inf"?1/0:Number(h),m])}s.sort(
(p,u)=>p[0]-u[0]);let i=s.at(-1)?.[1]??0;if(i<=0)return NaN;let[l,c]=[0,0];for(let[p,u]of s){if(u>=i*e)return p===1/0?l:l+(p-l)*(i*e-c)/Math.max(1,u-c);[l,c]=[p,
u]}return l}async function No(){let{step_s:e,samples:t}=await ee("/quorlite/metrics"),n=Date.now()/1e3;return t.map((o,a)=>new Map(Object.entries(o)).set("at",n-(t.length-1-
a)*e))}var ft=3,be=300,Ia=5,Mo=(e,t)=>[...wn(e,t)].reduce((n,[,o])=>n+o,0);function ur(e){let t=e.at(-1),n=e.at(-2),o=e.at(-1-Ia)??e[0],a={writes:NaN,reads:NaN,p50:NaN,
p99:NaN,lockHeld:NaN,lockWaiters:NaN,commits:NaN,conflicts:NaN,lag:{},log:NaN,database:NaN,memory:NaN};if(!t)return a;let s=d=>d?.get("at")??0,[i,l]=n&&s(t)-s(n)<
ft/2?[n,e.at(-3)]:[t,n],c=d=>{let f=l?Mo(i,d)-Mo(l,d):NaN;return f<0?NaN:f/(s(i)-s(l))},p=d=>o&&o!==t?Lo(d,o,t,"quorlite_write_duration_seconds")*1e3:NaN,u=t.get(
"quorlite_raft_is_leader")===1,h=(t.get("quorlite_raft_committed_index")??NaN)-(t.get("quorlite_raft_applied_index")??NaN),m=[...wn(t,"quorlite_raft_follower_la\
g_entries")].filter(([,d])=>!Number.isNaN(d));return{writes:c("quorlite_applied_entries_total"),reads:c("quorlite_reads_total"),p50:u?p(.5):NaN,p99:u?p(.99):NaN,
lockHeld:u?Math.min(1,c("quorlite_write_lock_held_seconds_total"))*100:NaN,lockWaiters:u?c("quorlite_write_lock_wait_seconds_total"):NaN,commits:c('quorlite_tra\
nsactions_total{outcome="committed"}'),conflicts:c('quorlite_transactions_total{outcome="conflict"}'),lag:u?Object.fromEntries(m.map(([d,f])=>[cr(d,"follower"),
f])):{"":h},log:t.get("quorlite_log_bytes")??NaN,database:(t.get("quorlite_database_bytes")??NaN)+(t.get("quorlite_wal_bytes")??0),memory:t.get("process_residen\
t_memory_bytes")??NaN}}var Ua=[["queue","queue"],["flush","local fsync"],["replicate","replication to a quorum"],["apply","SQL execution"],["reply","response"]];
function Ao(e,t){let n="quorlite_write_stage_duration_seconds";return Ua.flatMap(([o,a])=>{let s=`{stage="${o}"}`,i=p=>(t.get(`${n}_${p}${s}`)??0)-(e.get(`${n}_${p}${s}`)??
0),[l,c]=[i("sum"),i("count")];return c>0?[{name:a,ms:l/c*1e3}]:[]})}var A=w(null),U=w([]),We=w([]),nt=w(null),pr=w(null),tt=w([]),Fe=w({user:null,permissions:["all"]}),Ee=w(!1),N=w(null),dr=new Map,R=ge(()=>A.value?.store.node_id??
""),Q=ge(()=>U.value.find(e=>e.leader&&e.reachable)?.id??A.value?.store.leader?.node_id??""),Ke=ge(()=>R.value!==""&&Q.value===R.value),gt=ge(()=>U.value.some(e=>e.
id===R.value&&!e.voter&&!e.catching_up)),rt=ge(()=>A.value!==null&&Q.value===""&&N.value===null),xn=e=>We.value.some(t=>t.name===e),k=e=>Fe.value.permissions.some(
t=>t==="all"||t===e),Ba=2e3,Ha=5e3,Dt=ge(()=>Math.max(A.value?.store.raft?.commit_index??0,...U.value.filter(e=>!e.quarantine).map(e=>e.applied_index??0)));function Ot(e){
if(e.leader&&e.reachable)return 0;let t=nt.value?.get(`quorlite_raft_follower_lag_entries{follower="${e.id}"}`),n=e.applied_index&&Dt.value-e.applied_index;return e.
quarantine||Number.isNaN(t)?n:t??n}function Fa(e){let t=Date.now();U.value=e;for(let n of e){let o=Ot(n),a=(dr.get(n.id)??[]).filter(({at:s})=>t-s<3e4);o!==void 0&&
dr.set(n.id,[...a,{at:t,behind:o}])}}function Sn(e){let t=dr.get(e)??[],[n,o]=[t[0],t.at(-1)];if(!n||!o||o.behind<=100||o.at-n.at<4e3)return;let a=(n.behind-o.behind)*
1e3/(o.at-n.at);return a>0?o.behind/a:void 0}async function qo(){let[e,t,n]=await Promise.all([ee("/nodes?nonvoters&ver=2&timeout=2s").catch(o=>{if(o instanceof
z&&o.status===503)return{nodes:[]};throw o}),ee("/status"),ee("/quorlite/problems?timeout=2s")]);We.value=n.problems,A.value=t,Fa(e.nodes)}var ht=[],Wa='quorlit\
e_write_stage_duration_seconds_count{stage="apply"}',Ka=60/ft+1;async function ja(){let e=Po(await(await ne("/metrics")).text());e.set("at",Date.now()/1e3),nt.value=
e,tt.value=[...tt.value,Io(e)].slice(-be),pr.value=ht.find(t=>t.has(Wa))??null}function Io(e){return ht.push(e),ht.length>Ka&&ht.shift(),ur(ht)}function Va(e){ht.
length=0;let t=Array.from({length:Math.min(be,e)},()=>ur([]));tt.value=[...tt.value,...t].slice(-be)}function Do(e,t,n=()=>{}){let o=0,a=Date.now(),s=async()=>{
let c=Math.round((Date.now()-a)/e)-1;c>0&&n(c),a=Date.now();try{await t(),N.value=null}catch(p){p instanceof Ce&&(N.value??=Date.now()),p instanceof z&&p.status===
401&&(Ee.value=!0)}i()},i=()=>{clearTimeout(o),!(document.hidden||Ee.value)&&(o=setTimeout(s,N.value?Math.min(e,Ba):e))},l=()=>{clearTimeout(o),!document.hidden&&
!Ee.value&&s()};document.addEventListener("visibilitychange",l),Ee.subscribe(()=>Ze(l))}var Uo=()=>qo().catch(()=>{});async function Oo(){Fe.value=await ee("/qu\
orlite/me").catch(e=>(e instanceof z&&e.status===401&&(He.value=null),Fe.value)),Ee.value=!k("status")}async function Bo(){await Oo(),Ee.value||(tt.value=(await No().
catch(()=>[])).map(Io)),Do(Ha,qo),Do(ft*1e3,ja,Va),He.subscribe(e=>{e&&Oo()})}var Ga=new Intl.NumberFormat("en-US"),E=e=>Ga.format(Math.round(e)),D=(e,t,n=`${t}s`)=>`${E(e)} ${e===1?t:n}`;function bt(e){return e<.01?`${(e*1e3).toFixed(1)}\
 ms`:e<1?`${Math.round(e*1e3)} ms`:e<100?`${e.toFixed(1)} s`:J(e)}function J(e){return e<90?`${Math.max(1,Math.round(e))} s`:e<5400?`${Math.round(e/60)} min`:e<
36*3600?`${Math.round(e/3600)} h`:`${Math.round(e/86400)} days`}var Ho=["B","kB","MB","GB","TB"];function te(e){let t=0;for(;e>=1e3&&t<Ho.length-1;t++)e/=1e3;return`${t===
0||e>=100?Math.round(e):e.toPrecision(3)} ${Ho[t]}`}var Fo=e=>e.replace(/^dir:(.*?)\/*, file:/,"$1/"),qt=e=>String(e).padStart(2,"0");function ot(e){let t=new Date(
e),n=`${qt(t.getHours())}:${qt(t.getMinutes())}`,o=`${t.getFullYear()}-${qt(t.getMonth()+1)}-${qt(t.getDate())}`;return t.toDateString()===new Date().toDateString()?
n:`${o} ${n}`}var de=e=>`${ot(e)}:${qt(new Date(e).getSeconds())}`;function ve(e,t="and"){return e.length<2?e[0]??"":`${e.slice(0,-1).join(", ")} ${t} ${e.at(-1)}`}var za=Symbol.for("pv"),Qa=0;function r(e,t,n,o,a,s){t||(t={});var i,l,c=t;if("ref"in c&&typeof e!="function")for(l in c={},t)l=="ref"?i=t[l]:c[l]=t[l];var p={type:e,props:c,key:n,ref:i,__k:null,
__:null,__b:0,__e:null,__c:null,constructor:za,__v:--Qa,__i:-1,__u:0};return(a||s)&&(p.__source=a,p.__self=s),$.vnode&&$.vnode(p),p}var mr="timeout=5s";function kn(e,t){let[n,o]=_({data:null,error:""}),[a,s]=_(0);return L(()=>{let i=new AbortController,l=0,c=async()=>{try{o({data:await ee(`${e}\
&${mr}`,{signal:i.signal}),error:""})}catch(u){if(i.signal.aborted)return;o(({data:h})=>({data:h,error:u.message}))}p()},p=()=>{t&&!i.signal.aborted&&(l=setTimeout(
()=>document.hidden?p():c(),t))};return c(),()=>{i.abort(),clearTimeout(l)}},[e,a]),{...n,reload:()=>s(i=>i+1)}}function Tn({activity:{data:e,error:t}}){let n=e?.
nodes.filter(o=>o.error)??[];return r(x,{children:[t&&!N.value&&r("p",{class:"error",role:"alert",children:t}),n.length>0&&r("p",{class:"warning",role:"status",
title:n.map(o=>o.error).join(`
`),children:[ve(n.map(o=>o.id))," did not respond, so this list may be incomplete."]})]})}function Cn({title:e,permission:t}){return r("section",{class:"page ac\
tivity",children:r("div",{class:"headline",children:r("div",{children:[r("h1",{children:e}),r("p",{children:["This page requires the ",t," permission."]})]})})})}var Wo="Recent events",Ja=5e3;function Ya({events:e}){return r("table",{class:"events","aria-label":"Events",children:[r("thead",{children:r("tr",{children:[r("\
th",{children:"Time"}),r("th",{children:"Kind"}),r("th",{children:"Event"}),r("th",{children:"Reported by"})]})}),r("tbody",{children:e.map(t=>r("tr",{children:[
r("td",{class:"soft",children:r("time",{dateTime:t.time,title:t.time,children:de(Date.parse(t.time))})}),r("td",{class:"soft",children:t.kind}),r("td",{children:[
t.level==="warning"&&r("span",{class:"sr-only",children:"Warning: "}),r("p",{class:t.level==="warning"?"warn":"",children:t.summary}),t.detail&&r("p",{class:"so\
ft",children:t.detail})]}),r("td",{class:"soft",children:[...t.reported_by].sort().join(", ")})]}))})]})}function Xa(){let[e,t]=_(""),n=kn("/quorlite/events?lim\
it=1000",Ja),o=n.data?.events??[],a=[...new Set(["",e,...o.map(s=>s.kind)])].sort();return r("section",{class:"page activity",children:[r("div",{class:"headline",
children:r("div",{children:[r("h1",{children:Wo}),r("p",{children:"What the nodes have observed since they started, newest first. Times are in your time zone."})]})}),
r("div",{class:"toolbar",children:r("label",{class:"pick",children:["Kind"," ",r("select",{value:e,onChange:s=>t(s.currentTarget.value),children:a.map(s=>r("opt\
ion",{value:s,children:s||"All kinds"}))})]})}),r(Tn,{activity:n}),n.data?r(Ya,{events:o.filter(s=>!e||s.kind===e)}):!n.error&&r("p",{class:"note delayed",children:"\
Loading\u2026"})]})}function Ko(){return k("status")?r(Xa,{}):r(Cn,{title:Wo,permission:"status"})}var pe=class{constructor(t){this.text=t}text;toString(){return this.text}valueOf(){return Number(this.text)}},jo=34,Za=92,ei=91,ti=93,Vo=123,ni=125,ri=3,Go=4,oi=5,
En=class{constructor(t){this.onRows=t}onRows;#r=0;#a=!1;#i=!1;#e=!1;#o=-1;#s="";#n="";#t=null;size=0;push(t){let n=0,o=0,a=s=>{let i=t.slice(n,s);this.#e?this.#n+=
i:this.#s+=i,n=s};for(let s=0;s<t.length;s++){let i=t.charCodeAt(s);if(this.#a){this.#i?this.#i=!1:i===Za?this.#i=!0:i===jo&&(this.#a=!1);continue}if(i===jo)this.#a=
!0;else if(i===ei||i===Vo)this.#r++,this.#r===ri&&i===Vo&&this.#o++,this.#r===oi&&!this.#e&&(a(s),this.#l());else if(i===ti||i===ni){if(this.#r--,!this.#e)continue;
if(this.#r===Go)a(s+1),o=this.#n.length;else if(this.#r<Go){if(!this.#c(o))return!1;this.#n="",o=0,this.#e=!1,n=s}}}return a(t.length),!this.#e||this.#c(o)}#l(){
let t=JSON.parse(`${this.#s}]}]}`).results,{columns:n=[],types:o=[]}=t[this.#o]??{};this.#t={columns:n,types:o},this.#e=!0,this.#n=""}#c(t){if(t===0||!this.#t)return!0;
let n=this.#n.slice(0,t);return this.#n=this.#n.slice(t),this.size+=n.length,this.onRows(this.#o,this.#t,li(n.startsWith(",")?n.slice(1):n))}finish(){return JSON.
parse(this.#s)}},si=/"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g,ai=e=>/^-?\d{16,}$/.test(e)&&!Number.isSafeInteger(Number(e));function ii(e){return ai(e)?`{"integer":"${e}\
"}`:/(\.0|e\+999)$/.test(e)?`{"real":"${e}"}`:e}function li(e){let t=/\d{16}|\.0[,\]]|e\+999/.test(e)?e.replace(si,ii):e,n=JSON.parse(`[${t}]`);for(let o of n)for(let a=0;a<
o.length;a++){let s=o[a];if(typeof s!="object"||s===null)continue;let i=s;o[a]=Array.isArray(s)?Uint8Array.from(s):"real"in i?new pe(i.real):BigInt(i.integer)}return n}var It="stored_values&lossy_text",Qo=["weak","linearizable","strong","none"];function zo(e){return e instanceof pe?e.text:typeof e=="bigint"?e.toString():e instanceof
Uint8Array?`[${e.join()}]`:JSON.stringify(e)}function st(e){return`[${e.map(({sql:n,values:o=[],named:a={}})=>{let s=Object.entries(a).map(([l,c])=>`${JSON.stringify(
l)}:${zo(c)}`),i=[...o.map(zo),...s.length?[`{${s.join()}}`]:[]];return i.length?`[${[JSON.stringify(n),...i].join()}]`:JSON.stringify(n)}).join()}]`}var je=()=>crypto.
getRandomValues(new Uint32Array(4)).join("-"),ci={"content-type":"application/json"};async function Oe(e,t,n,o={}){let a=await ne(e,{method:"POST",body:st(t),...o,
headers:{...ci,...o.headers}}),s=new En(n),i=new TextDecoder,l=a.body?.getReader(),c=u=>a.headers.get(u),p={servedBy:c("x-rqlite-served-by"),index:Number(c("x-q\
uorlite-index")??0),session:c("x-quorlite-session"),transaction:c("x-quorlite-transaction")};for(;l;){let{done:u,value:h}=await l.read();if(u)break;if(!s.push(i.
decode(h,{stream:!0})))return await l.cancel(),{results:[],...p,isTruncated:!0}}return{...s.finish(),...p,isTruncated:!1}}var at=w(!0),it=()=>({sql:`PRAGMA fore\
ign_keys=${at.value?"ON":"OFF"}`});async function qe(e,t,n,o){let a=await Oe(e,[it(),...t],(l,c,p)=>n(l-1,c,p),o),[s,...i]=a.results??[];return{...a,results:i,error:a.
error??s?.error}}async function lt(e,t="",n){let o=e.map(()=>[]),a=await Oe(`/db/query?${It}&skip_statistics${t}`,e,(i,l,c)=>!!o[i]?.push(...c),n),s=a.error??a.
results.find(i=>i.error)?.error;if(s)throw new Error(s);return a.results.map((i,l)=>({columns:i.columns??[],rows:o[l]??[]}))}var H=w(null),$n=w(""),ui=[`SELECT l.name, l.type, l.wr, coalesce(m.sql, '') FROM pragma_table_list l JOIN sqlite_schema m ON m.name = l.name AND m.type IN ('ta\
ble', 'view')
   WHERE l.schema = 'main' AND l.type <> 'shadow' AND l.name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY l.name COLLATE NOCASE`,`SELECT m.name, c.name, c.type, c\
."notnull", c.dflt_value, c.pk, c.hidden FROM sqlite_schema m JOIN pragma_table_xinfo(m.name) c
   WHERE m.type IN ('table', 'view') ORDER BY m.name, c.cid`,`SELECT m.name, f.id, f."from", f."table", f."to", f.on_delete FROM sqlite_schema m JOIN pragma_for\
eign_key_list(m.name) f WHERE m.type = 'table' ORDER BY m.name, f.id DESC, f.seq`,`SELECT m.name, i.name, i."unique", i.origin, c.name FROM sqlite_schema m JOIN\
 pragma_index_list(m.name) i JOIN pragma_index_info(i.name) c
   WHERE m.type = 'table' ORDER BY m.name, i.name, c.seqno`,"SELECT tbl_name, name, sql FROM sqlite_schema WHERE type = 'trigger' ORDER BY name"].map(e=>({sql:e})),
G=e=>e==null?"":String(e);function di([e,t,n,o,a]){let s=new Map;for(let[i,l,c,p]of e?.rows??[]){let u={name:G(i),type:G(l),withoutRowid:c===1,sql:G(p)};s.set(u.
name,{...u,columns:[],foreignKeys:[],indexes:[],triggers:[]})}for(let[i,l,c,p,u,h,m]of t?.rows??[]){if(m===1)continue;let d={name:G(l),type:G(c).toLowerCase(),notNull:p===
1,key:Number(h),generated:m!==0};s.get(G(i))?.columns.push({...d,default:u===null?null:G(u)})}for(let[i,l,c,p,u,h]of n?.rows??[]){let m=s.get(G(i))?.foreignKeys??
[],d=m.find(f=>f.id===l)??{id:Number(l),from:[],table:G(p),to:[],onDelete:G(h)};m.includes(d)||m.push(d),d.from.push(G(c)),u!==null&&d.to.push(G(u))}for(let[i,l,
c,p,u]of o?.rows??[]){let h=s.get(G(i))?.indexes??[],m=h.find(d=>d.name===l)??{name:G(l),unique:c===1,isExplicit:p==="c",columns:[]};h.includes(m)||h.push(m),m.
columns.push(u===null?"(expression)":G(u))}for(let[i,l,c]of a?.rows??[])s.get(G(i))?.triggers.push({name:G(l),sql:G(c)});for(let i of s.values())for(let l of i.
foreignKeys)l.to.length===0&&(l.to=fr(s.get(l.table)));return{tables:[...s.values()]}}var fr=e=>(e?.columns??[]).filter(t=>t.key>0).sort((t,n)=>t.key-n.key).map(
t=>t.name);async function se(e="weak"){try{H.value=di(await lt(ui,`&level=${e}`)),$n.value=""}catch(t){if(e!=="none")return se("none");$n.value=t.message}}var Jo=e=>[
"CREATE","DROP","ALTER"].includes(e);var Ut=w(""),Yo=0;function Y(e){Ut.value=e,clearTimeout(Yo),Yo=setTimeout(()=>Ut.value="",4e3)}async function j(e,t="Copied."){if(navigator.clipboard)await navigator.
clipboard.writeText(e);else{let n=document.createElement("textarea");n.value=e,(document.querySelector("dialog[open]")??document.body).append(n),n.select(),document.
execCommand("copy"),n.remove()}Y(t)}function Xo(e,t,n){let o=document.createElement("a");o.href=URL.createObjectURL(new Blob(e,{type:n})),o.download=t,o.click(),
setTimeout(()=>URL.revokeObjectURL(o.href),6e4)}var X=w(null);function $e(e){let t=O(null);return ce(()=>{let n=t.current,o=document.activeElement;return n?.showModal(),()=>{n?.close(),o instanceof HTMLElement&&
o.focus()}},[]),r("dialog",{ref:t,class:e.class,"aria-label":e.label,onCancel:n=>{n.preventDefault(),e.onClose()},onClick:n=>n.target===t.current&&e.onClose(),children:r(
"div",{children:e.children})})}function Zo(){let e=X.value;return e&&r(pi,{options:e},e.title)}function pi({options:e}){let[t,n]=_({busy:!1,error:"",denied:!1,typed:""}),
o=()=>X.value=null,a=async()=>{n(l=>({...l,busy:!0,error:""}));try{await e.run(),X.value===e&&o()}catch(l){let c=l instanceof z&&l.status===401;n(p=>({...p,busy:!1,
denied:c,error:l.message}))}},{request:s,requiredText:i}=e;return r($e,{label:e.title,onClose:o,children:[r("h2",{children:e.title}),r("ul",{children:e.lines.map(
l=>r("li",{children:l}))}),s&&r("p",{class:"request",children:[r("code",{children:`${s.method} ${s.path} ${s.body??""}`}),r("button",{type:"button",onClick:()=>j(
yn(s.path,s)),children:"Copy as curl"})]}),t.denied?r(mi,{permission:e.permission}):t.error&&r("p",{class:"error",role:"alert",children:t.error}),r("form",{onSubmit:l=>{
l.preventDefault(),a()},children:[i&&r("label",{class:"typed",children:["Type ",r("code",{children:i}),r("input",{value:t.typed,onInput:l=>n({...t,typed:l.currentTarget.
value}),autocomplete:"off",spellcheck:!1})]}),r("button",{type:"button",class:"plain",onClick:o,autofocus:!0,children:"Cancel"}),r("button",{class:e.kind,disabled:t.
busy||i!==void 0&&t.typed!==i,children:t.busy?"Working\u2026":e.confirmLabel})]})]})}function mi({permission:e}){let[t,n]=_(He.peek()??{name:"",password:""}),o=a=>{
let s={...t,...a};n(s),s.name&&s.password&&(He.value=s)};return r("fieldset",{class:"credentials",children:[r("legend",{children:["This operation requires the ",
r("code",{children:e})," permission."]}),r("label",{children:["Username",r("input",{value:t.name,autocomplete:"off",onChange:a=>o({name:a.currentTarget.value})})]}),
r("label",{children:["Password",r("input",{type:"password",value:t.password,autocomplete:"off",onChange:a=>o({password:a.currentTarget.value})})]}),r("p",{class:"\
soft",children:"These credentials are kept in memory until you close this tab."})]})}function Rn({disabled:e=!1}){return r("label",{class:"pick",title:"Enforce foreign keys, and run actions such as ON DELETE CASCADE, for writes from this tab",children:[
r("input",{type:"checkbox",checked:at.value,disabled:e,onChange:t=>at.value=t.currentTarget.checked})," Foreign keys"]})}var Pn=()=>at.value?["Foreign keys are \
enforced, so DROP TABLE fails if it would delete or change rows in other tables."]:[];function vt(e){if(/^null$/i.test(e.trim()))return null;if(/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(e.trim()))return new pe(fi(e.trim()));let t=/^x'((?:[0-9a-f]{2})*)'$/i.
exec(e.trim());if(t)return Uint8Array.from(t[1]?.match(/../g)??[],o=>parseInt(o,16));let n=/^'(.*)'$/s.exec(e);return n?(n[1]??"").replaceAll("''","'"):e}var fi=e=>e.
replace(/^\+/,"").replace(/^(-?)0+(?=\d)/,"$1").replace(/^(-?)\./,"$10.").replace(/\.(?=e|$)/i,".0");function es(e){let t=vt(e);return t===null?"NULL":t instanceof
pe?"number":t instanceof Uint8Array?"blob":"text"}var hr=e=>e.parameters.map((t,n)=>t==="?"?`?${n+1}`:t);function ts(e,t){let n=hr(e).map(a=>vt(t[a]??""));return e.
parameters.length>0&&e.parameters.every(a=>!a.startsWith("?"))?{sql:e.sql,named:Object.fromEntries(e.parameters.map((a,s)=>[a.slice(1),n[s]??null]))}:{sql:e.sql,
values:n}}var hi=300,Bt=e=>Array.from(e,t=>t.toString(16).padStart(2,"0")).join(""),_e=e=>e===null?"":e instanceof Uint8Array?`x'${Bt(e)}'`:String(e);function Re(e){return e===
null?"NULL":e instanceof Uint8Array?`x'${Bt(e.subarray(0,16))}${e.length>16?`\u2026' ${e.length} bytes`:"'"}`:typeof e=="string"?e.slice(0,hi).replace(/[\r\n]+/g,
" \u21B5 "):String(e)}function Ve(e){return e===null?"NULL":typeof e=="string"?`'${e.replaceAll("'","''")}'`:_e(e)}var ns=e=>e.split(/('(?:[^']|'')*'|(?<!")\b(?:UPDATE|SET|DELETE FROM|WHERE|AND|IS NULL|IS|NULL)\b(?!"))/),
Pe=e=>typeof e=="number"||typeof e=="bigint"||e instanceof pe,Z=e=>/^[a-z_][a-z0-9_]*$/i.test(e)&&!gi.has(e.toLowerCase())?e:`"${e.replaceAll('"','""')}"`,gi=new Set(
`abort action add after all alter always analyze and as asc attach autoincrement before begin between by cascade case cast check collate column commit
  conflict constraint create cross current current_date current_time current_timestamp database default deferrable deferred delete desc detach distinct
  do drop each else end escape except exclude exclusive exists explain fail filter first following for foreign from full generated glob group groups
  having if ignore immediate in index indexed initially inner insert instead intersect into is isnull join key last left like limit match materialized
  natural no not nothing notnull null nulls of offset on or order others outer over partition plan pragma preceding primary query raise range recursive
  references regexp reindex release rename replace restrict returning right rollback row rows savepoint select set table temp temporary then ties to
  transaction trigger unbounded union unique update using vacuum values view virtual when where window with without`.split(/\s+/));var Ht=w(null);function Ie(e){let t=n=>{let o=n.currentTarget;n.stopPropagation(),Ht.value=Ht.value?.button===o?null:{actions:e.actions(),anchor:o.getBoundingClientRect(),
button:o}};return r("button",{type:"button",class:e.class,"aria-haspopup":"menu","aria-label":e.label,onClick:t,children:e.children})}var Ln=()=>r("svg",{viewBox:"\
0 0 16 16","aria-hidden":"true",children:[3,8,13].map(e=>r("circle",{class:"fill",cx:e,cy:"8",r:"1.3"}))});function rs(){let e=O(null),t=Ht.value;if(L(()=>{let s=()=>Ht.
value=null;return addEventListener("click",s),addEventListener("resize",s),()=>{removeEventListener("click",s),removeEventListener("resize",s)}},[]),L(()=>e.current?.
querySelector("[role=menuitem]")?.focus(),[t]),!t)return null;let n=s=>{let i=[...e.current?.querySelectorAll("[role=menuitem]")??[]],l={ArrowDown:1,ArrowUp:-1}[s.
key];(s.key==="Escape"||s.key==="Tab")&&(Ht.value=null,t.button.focus()),l&&(s.preventDefault(),i.at((i.indexOf(document.activeElement)+l)%i.length)?.focus())},
o=t.anchor.bottom+t.actions.length*28+16<innerHeight,a={right:`${Math.max(8,innerWidth-t.anchor.right)}px`,...o?{top:`${t.anchor.bottom+4}px`}:{bottom:`${innerHeight-
t.anchor.top+4}px`}};return r("div",{class:"menu",role:"menu",ref:e,style:a,onKeyDown:n,children:t.actions.map(({name:s,red:i,href:l,run:c})=>l?r("a",{role:"men\
uitem",tabIndex:-1,href:l,children:s}):r("button",{type:"button",role:"menuitem",tabIndex:-1,class:i?"red":"",onClick:c,children:s}))})}var Ge=26,os=3,bi=100,br=360,vi=64,_i=15e6,yi=0,gr=document.createElement("canvas").getContext("2d");function wi(e){return gr?(gr.font="600 12px system-ui, sans\
-serif",Math.ceil(gr.measureText(e).width)+28):br}var Nn=class{constructor(t){this.options=t;this.element.className="grid",this.element.tabIndex=0,this.element.
setAttribute("role","grid"),this.element.setAttribute("aria-label",t.label),this.#r.className="grid-head",this.#r.setAttribute("role","row"),this.#a.className="\
grid-space",this.#a.setAttribute("role","rowgroup"),this.element.append(this.#r,this.#a),this.element.addEventListener("scroll",()=>this.render(),{passive:!0}),
this.element.addEventListener("click",n=>this.#b(n)),this.element.addEventListener("dblclick",()=>t.open?.(this.rowAt(this.#t[0]),this.#t[1])),this.element.addEventListener(
"keydown",n=>this.#y(n)),this.#p.observe(this.element)}options;element=document.createElement("div");#r=document.createElement("div");#a=document.createElement(
"div");#i=new Map;#e=0;#o=null;#s=-1;#n=!1;#t=[0,0];#l=[];#c=[];#p=new ResizeObserver(()=>this.render());#d=`grid-${++yi}`;destroy(){this.#p.disconnect()}rowAt(t){
return this.#o?.[t]??t}setRowCount(t){let n=this.#e===0||t<this.#e;t<this.#e&&(this.#o=null),this.#e=t,n&&this.#h(),this.element.setAttribute("aria-rowcount",String(
t+1)),this.#a.style.height=`${Math.min(_i,t*Ge)}px`,this.#o&&this.#o.length!==t&&this.#f(),this.render()}#h(){let{columns:t,value:n,numbered:o=!0}=this.options,
a=Math.min(bi,this.#e),s=Array.from({length:a},(f,g)=>g);this.#c=t.map((f,g)=>{let v=s.map(b=>n(b,g)).filter(b=>b!==null);return this.options.numeric?.[g]??(v.length>
0&&v.every(Pe))});let i=t.map(f=>Math.min(br,wi(this.options.sortable?`${f} \u2193`:f)));this.#l=i.map((f,g)=>{let v=Math.max(...s.map(b=>Re(n(b,g)).length),4);
return Math.round(Math.min(br,Math.max(56,f,v*7.3+26)))});let l=o?64:12,c=this.#l.at(-1)??0,p=this.#l.reduce((f,g)=>f+g,l)-c,u=Math.min(c,Math.max(vi,i.at(-1)??
0)),h=p+u<=this.element.clientWidth?u:c,m=this.#c.at(-1)?`${c}px`:"1fr",d=this.#l.slice(0,-1).map(f=>`${f}px`);this.element.style.setProperty("--columns",[`${l}\
px`,...d,`minmax(${h}px, ${m})`].join(" ")),this.element.style.setProperty("--least",`${p+h}px`),this.#m()}#m(){let t=this.options.columns.map((n,o)=>{let a=document.
createElement("div");a.setAttribute("role","columnheader"),a.className=this.#c[o]?"num":"";let s=document.createElement(this.options.sortable?"button":"span");return s instanceof
HTMLButtonElement&&(s.tabIndex=-1),s.textContent=n,s.title=n,s.dataset.column=String(o),a.append(s),o===this.#s&&(a.setAttribute("aria-sort",this.#n?"descending":
"ascending"),s.insertAdjacentText("beforeend",this.#n?" \u2193":" \u2191")),a});this.#r.replaceChildren(document.createElement("span"),...t)}#g(t){let{columns:n,
value:o,mark:a,link:s,numbered:i=!0}=this.options,l=this.rowAt(t),c=document.createElement("div");c.className=`grid-row ${a?.(l,-1)??""}`,c.setAttribute("role",
"row"),c.setAttribute("aria-rowindex",String(t+2)),c.style.top=`${t*Ge}px`;let p=document.createElement("span");p.className="grid-number",i&&(p.textContent=E(t+
1)),c.append(p);for(let u=0;u<n.length;u++){let h=o(l,u),m=document.createElement("span"),d=t===this.#t[0]&&u===this.#t[1];m.setAttribute("role","gridcell"),m.className=
`${h===null?"null":this.#c[u]?"num":""} ${a?.(l,u)??""} ${d?"at":""}`,m.dataset.cell=`${t},${u}`,d&&(m.id=`${this.#d}-at`);let f=h===null?void 0:s?.(l,u);if(f){
let g=document.createElement("a");g.href=f,g.tabIndex=-1,g.textContent=Re(h),m.append(g)}else m.textContent=Re(h);c.append(m)}return c}render(t=!1){let n=Math.max(
0,Math.floor(this.element.scrollTop/Ge)-os),o=Math.min(this.#e,n+Math.ceil(this.element.clientHeight/Ge)+2*os);for(let[s,i]of this.#i)!t&&s>=n&&s<o||(i.remove(),
this.#i.delete(s));let a=document.createDocumentFragment();for(let s=n;s<o;s++){if(this.#i.has(s))continue;let i=this.#g(s);this.#i.set(s,i),a.append(i)}this.#a.
append(a),this.#e>0&&this.element.setAttribute("aria-activedescendant",`${this.#d}-at`)}#b(t){let n=t.target,o=n.closest("[data-cell]")?.dataset.cell,a=n.closest(
"button[data-column]")?.dataset.column;o&&this.select(...o.split(",").map(Number)),a&&this.#_(Number(a))}select(t,n){let o=this.#t;this.#t=[Math.min(this.#e-1,Math.
max(0,t)),Math.min(this.options.columns.length-1,Math.max(0,n))],this.#v(),o[0]!==this.#t[0]&&this.options.selected?.(this.rowAt(this.#t[0])),this.render(),this.#u(
...o)?.classList.remove("at"),this.#u(...o)?.removeAttribute("id");let a=this.#u(...this.#t);a?.classList.add("at"),a&&(a.id=`${this.#d}-at`)}#u(t,n){return this.#i.
get(t)?.querySelector(`[data-cell="${t},${n}"]`)}#v(){let[t,n]=this.#t,o=t*Ge,[a,s]=[this.#r.offsetHeight,this.element.clientHeight];o<this.element.scrollTop&&(this.
element.scrollTop=o),o+Ge>this.element.scrollTop+s-a&&(this.element.scrollTop=o+Ge-s+a);let i=this.#l.slice(0,n).reduce((c,p)=>c+p,this.options.numbered===!1?12:
64),l=this.#l[n]??0;i<this.element.scrollLeft&&(this.element.scrollLeft=n===0?0:i),i+l>this.element.scrollLeft+this.element.clientWidth&&(this.element.scrollLeft=
i+l-this.element.clientWidth)}#_(t){this.#s===t&&this.#n?[this.#s,this.#n]=[-1,!1]:[this.#s,this.#n]=[t,this.#s===t],this.#f(),this.#m(),this.render(!0)}#f(){let t=this.#s;
if(t<0){this.#o=null;return}let n=i=>i===null?0:Pe(i)?1:typeof i=="string"?2:3,o=Array.from({length:this.#e},(i,l)=>this.options.value(l,t)),a=Uint8Array.from(o,
n),s=this.#n?-1:1;this.#o=Int32Array.from({length:this.#e},(i,l)=>l).sort((i,l)=>{let[c,p]=[o[i],o[l]],u=(a[i]??0)-(a[l]??0);return u?u*s:c<p?-s:c>p?s:i-l})}#y(t){
if(t.target!==this.element)return;let[n,o]=this.#t,a=Math.max(1,Math.floor(this.element.clientHeight/Ge)-2),s=t.ctrlKey||t.metaKey,i=this.#e-1,c={ArrowUp:[s?0:n-
1,o],ArrowDown:[s?i:n+1,o],ArrowLeft:[n,o-1],ArrowRight:[n,o+1],PageUp:[n-a,o],PageDown:[n+a,o],Home:[0,o],End:[i,o]}[t.key],p=this.rowAt(n);if(c)this.select(...c);else{
if(this.#e===0)return;if(t.key==="Enter")this.options.open?.(p,o);else if(t.key==="Delete")this.options.clear?.(p,o);else if(s&&t.key==="c"&&!getSelection()?.toString())
j(_e(this.options.value(p,o)));else if(t.key==="Escape")this.element.blur();else return}t.preventDefault()}cellBox(t,n){let o=this.#o?this.#o.indexOf(t):t;return this.#u(
o,n)?.getBoundingClientRect()}};function Mn(e){let t=O(null),n=O(null);return ce(()=>{let o=new Nn(e.options);return n.current=o,t.current?.replaceChildren(o.element),o.setRowCount(e.rows),e.grid?.(
o),()=>{o.destroy(),e.grid?.(null)}},[e.source]),ce(()=>n.current?.setRowCount(e.rows),[e.rows]),ce(()=>n.current?.render(!0),[e.version]),r("div",{class:"resul\
t-body",ref:t})}var xi=/^(\d{4}-\d\d)(?:-(\d\d)(?:[ T](\d\d)(?::(\d\d(?::\d\d(?:\.\d+)?)?))? ?(Z|[+-]\d\d:\d\d)?)?)?$/,Si=e=>e>=1e9&&e<4e9;function vr(e){if(Pe(e))return[Number(
e),Number(e)/1e3].find(Si)??NaN;let t=typeof e=="string"&&xi.exec(e);if(!t)return NaN;let[,n,o="01",a="00",s="00",i="Z"]=t;return Date.parse(`${n}-${o}T${a}:${s}${i}`)/
1e3}function ss(e,t,n){let o=[];for(let a of e){let[s,i]=[a[t]??null,a[n]??null];if(s===null)continue;let l=vr(s);if(Number.isNaN(l))return null;o.push({time:l,
value:Pe(i)&&Number.isFinite(Number(i))?Number(i):null})}return o.sort((a,s)=>a.time-s.time),o[0]?.time===o.at(-1)?.time?null:[o.map(a=>a.time),o.map(a=>a.value)]}var _r=40,ki=100;function as({result:e}){let{columns:t,rows:n,count:o}=e,[a,s]=_(null),[i,l]=_(null),c=t.map((b,y)=>n.slice(0,ki).map(M=>M[y]??null).filter(M=>M!==
null)),p=c.map(b=>n.length>0&&b.every(Pe)),u=c.map(b=>b.length>0&&b.every(y=>!Number.isNaN(vr(y)))),h=p.findLastIndex((b,y)=>b&&!u[y]),m=a??(h>=0?h:p.lastIndexOf(
!0)),d=u.findIndex((b,y)=>b&&y!==m),f=i??(d>=0?d:Math.max(0,p.indexOf(!1))),g=he(()=>f===m?null:ss(n,f,m),[n,o,f,m]);if(m<0)return r("div",{class:"result-body e\
mpty",children:"A chart requires a numeric column."});let v=(b,y,M,P)=>r("label",{class:"pick",children:[b," ",r("select",{value:y,onChange:q=>M(Number(q.currentTarget.
value)),children:t.map((q,Te)=>P(Te)&&r("option",{value:Te,children:q}))})]});return r("div",{class:"result-body result-chart",tabIndex:0,role:"group","aria-lab\
el":"Chart",children:[r("p",{children:[v("Values",m,s,b=>p[b]===!0)," ",v("Labels",f,l,()=>!0),g&&r("span",{class:"soft",children:[" Showing ",D(g[0].length,"ro\
w"),". Drag to zoom, and double-click to reset."]}),!g&&n.length>_r&&r("span",{class:"soft",children:[" Showing the first ",_r," rows."]})]}),g?r(Ti,{name:t[m]??
"",series:g}):r(Ci,{rows:n.slice(0,_r),labels:f,values:m})]})}function Ti({name:e,series:t}){let n=O(null),[o,a]=_(null),[s,i]=_("");return L(()=>{import("./plot.js").
then(a,()=>i("Could not load the chart. Reload the page."))},[]),L(()=>n.current?o?.mountPlot(n.current,e,t):void 0,[o,e,t]),s?r("p",{role:"alert",children:s}):
r("div",{class:"plot",ref:n,role:"img","aria-label":`${e} over time`})}function Ci({rows:e,labels:t,values:n}){let o=s=>Math.abs(Number(s[n]??0)),a=Math.max(...e.
map(o),Number.MIN_VALUE);return r("div",{class:"bars",children:e.map(s=>r("div",{children:[r("span",{title:Re(s[t]??null),children:Re(s[t]??null)}),r("i",{style:{
width:`${o(s)/a*55}%`}}),r("b",{children:Re(s[n]??null)})]}))})}var is=1e4,ls=e=>`"${e.replaceAll('"','""')}"`,cs=e=>/^ |[",\r\n]/.test(e)?ls(e):e,Ei=/^(|NA|N\/A|NULL|null|NaN|nan|\\N|\\x[\da-fA-F]*|-?((0|[1-9]\d*)(\.\d*)?|\.\d+)([eE][+-]?\d+)?)$/;
function $i(e,t){return e===null?t===1?"\\N":"":e instanceof Uint8Array?`\\x${Bt(e)}`:typeof e!="string"?String(e):Ei.test(e)?ls(e):cs(e)}function Ri(e){return e instanceof
Uint8Array?`{"$blob":"${Bt(e)}"}`:e===null||typeof e=="string"?JSON.stringify(e):String(e)}var us={csv:e=>`${e.map(cs).join()}\r
`,json:()=>`[
`,markdown:e=>`| ${e.join(" | ")} |
|${e.map(()=>" --- |").join("")}
`};function ds(e,t,n,o){return e==="csv"?`${n.map(a=>$i(a,n.length)).join()}\r
`:e==="markdown"?`| ${n.map(a=>Re(a).replaceAll("|","\\|")).join(" | ")} |
`:`${o?"":`,
`}{${n.map((a,s)=>`${JSON.stringify(t[s])}:${Ri(a)}`).join()}}`}var ps=e=>e==="json"?`
]
`:"";function ms(e,t,n){return us[e](t)+n.map((o,a)=>ds(e,t,o,a===0)).join("")+ps(e)}var Pi={csv:"text/csv",json:"application/json",markdown:"text/markdown"};async function yr(e,t){
let{columns:n}=t,o=[],a=0,s=i=>{for(let l=0;l<i.length;l+=is)o.push(i.slice(l,l+is).map(c=>ds(e,n,c,a++===0)).join(""));return!0};if(t.state==="truncated"){Y("F\
etching all rows\u2026");let i=await Oe(`/db/query?${It}&level=${t.level}`,[t.statement],(c,p,u)=>({columns:n}=p,s(u))),l=i.error??i.results[0]?.error;if(l)return Y(
`Download failed: ${l}`)}else s(t.rows);Xo([us[e](n),...o,ps(e)],`result.${e}`,Pi[e]),Y(`${D(a,"row")} saved.`)}var Li=/--[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|'(?:[^']|'')*(?:'|$)|"((?:[^"]|"")*)(?:"|$)|`((?:[^`]|``)*)(?:`|$)|\[([^\]]*)(?:\]|$)|\?\d*|[:@$][\p{L}_\d$]+|[\p{L}_][\p{L}\d_$]*|\d[\w.]*|\s+|./gsu;
function*hs(e){for(let t of e.matchAll(Li)){let n=t[0],[o,a]=[t.index,t.index+n.length],s=t[1]??t[2]??t[3];/^(?:\s|--|\/\*)/.test(n)||(s!==void 0?yield{kind:"wo\
rd",text:`"${s}`,from:o,to:a}:/^(?:\?|[:@$].)/.test(n)?yield{kind:"parameter",text:n,from:o,to:a}:/^[\p{L}_]/u.test(n)?yield{kind:"word",text:n,from:o,to:a}:yield{
kind:{";":"end","(":"open",")":"close"}[n]??"other",text:n,from:o,to:a})}}var Ni=new Set(["SELECT","VALUES","EXPLAIN","PRAGMA"]),Mi=new Set(["SELECT","VALUES","\
INSERT","REPLACE","UPDATE","DELETE"]),ye=e=>Ni.has(e.verb);function Le(e){let t=[],n=[];for(let o of hs(e))o.kind!=="end"||Ai(n)?n.push(o):(n.length&&t.push(fs(
e,n)),n=[]);return n.length&&t.push(fs(e,n)),t}function Ai(e){let t=e.slice(0,4).map(a=>a.text.toUpperCase());return t[0]==="CREATE"&&(t[1]==="TRIGGER"||/^TEMP(ORARY)?$/.
test(t[1]??"")&&t[2]==="TRIGGER")?!(e.at(-1)?.text.toUpperCase()==="END"&&e.at(-2)?.kind==="end"):!1}function fs(e,t){let[n,o]=[t[0]?.from??0,t.at(-1)?.to??0],a=t.
filter(s=>s.kind==="parameter").map(s=>s.text);return{sql:e.slice(n,o),from:n,to:o,line:e.slice(0,n).split(`
`).length,verb:Di(t),parameters:a.filter((s,i)=>s==="?"||a.indexOf(s)===i),words:new Set(t.filter(s=>s.kind==="word").map(s=>s.text.replace(/^"/,"").toLowerCase()))}}
function Di(e){let t=e[0]?.text.toUpperCase()??"";if(t!=="WITH")return t;let n=0;for(let o of e)if(o.kind==="open"&&n++,o.kind==="close"&&n--,n===0&&o.kind==="w\
ord"&&Mi.has(o.text.toUpperCase()))return o.text.toUpperCase();return t}function gs(e){if(e.verb!=="DROP")return;let t=[...hs(e.sql)],n=(a,s)=>t[a]?.text.toUpperCase()===
s,o=t[n(2,"IF")&&n(3,"EXISTS")?4:2];return n(1,"TABLE")&&o?e.sql.slice(o.from):void 0}function wr(e,t){return e.find(n=>t<=n.to+1)??e.at(-1)}var Oi=1e5,qi=64*1024*1024,bs=1e3,Ii=5,Kt=w([]),me=w(null),ae=w(null),F=w(null),ct="failed",_t="new";addEventListener("pagehide",()=>{F.value&&ne("/db/transacti\
on/rollback",{method:"POST",headers:{"x-quorlite-transaction":F.value},keepalive:!0}).catch(()=>{}),F.value=null});function jt({level:e,freshness:t,strict:n}){let o=e===
"none"&&t?`&freshness=${encodeURIComponent(t)}${n?"&freshness_strict":""}`:"";return`?level=${e}${o}&${It}&timings`}var Ft=[],Vt=()=>{Kt.value=Ft.map(e=>({...e}))};
function vs(e,t,n){return{part:e,statement:t,state:"running",columns:[],rows:[],count:0,error:"",warning:"",seconds:0,index:0,servedBy:null,level:n}}function xr(e,t,n){
let o=0,a=!1;return(s,i,l)=>{let c=e[s];if(!c)return!0;c.columns=i.columns;let p=n?Oi-c.rows.length:1/0;for(let u of l.length>p?l.slice(0,p):l)c.rows.push(u);return o+=
l.reduce((u,h)=>u+h.reduce((m,d)=>m+(typeof d=="string"||d instanceof Uint8Array?d.length:8),0),0),c.count=c.rows.length,c.seconds=(performance.now()-t)/1e3,a||
(a=!0,requestAnimationFrame(()=>{a=!1,Vt()})),!n||l.length<=p&&o<qi}}var _s=e=>["INSERT","REPLACE","UPDATE","DELETE","WITH"].includes(e),An=({verb:e,words:t})=>_s(
e)||e==="DROP"||e==="ALTER"||e==="PRAGMA"&&t.has("foreign_keys");function Sr(e,t,n){let o=(performance.now()-n)/1e3;e.forEach((a,s)=>{let i=t.results[s];a.seconds=
o,a.servedBy=t.servedBy,a.index=t.index,a.columns=i?.columns??a.columns,a.affected=_s(a.part.verb)?i?.rows_affected??0:void 0,a.warning=i?.warning??"",a.lastId=
i?.last_insert_id,a.error=i?.error??t.error??(i||t.isTruncated?"":"Skipped because an earlier statement failed."),a.state=t.isTruncated?"truncated":a.error?"fai\
led":"done"}),Vt()}function Wt(e,t,n){for(let o of e)o.state="failed",o.error=n.aborted?"Canceled.":t.message;Vt()}async function ys(e,t,n){let o=`/db/query${jt(
t)}`;for(let a=1;;a++){let s=performance.now();try{let i=await(An(e.part)?qe:Oe)(o,[e.statement],xr([e],s,!0),{signal:n});return ae.value=null,Sr([e],i,s)}catch(i){
if(!(i instanceof z&&i.status===503&&a<Ii)||n.aborted)return a>1&&(ae.value=null),Wt([e],i,n);ae.value={text:`${i.message.replace(/\.$/,"")}. Retrying in 1 s.`},
await new Promise(c=>setTimeout(c,bs))}}}async function ws(e,t,n,o){let a=performance.now(),s=()=>{ks(async i=>ws(e,t,n,i))};try{let i=e.map(m=>m.statement),c=`${e.
some(m=>ye(m.part)||/\breturning\b/i.test(m.part.sql))?"/db/request":"/db/execute"}${jt(t)}`,u=await(e.some(m=>An(m.part))?qe:Oe)(c,i,xr(e,a,!1),{signal:o,headers:{
"idempotency-key":n}});Sr(e,u,a);let h=e.some(m=>m.error);u.code==="outcome_unknown"?ae.value={text:"The outcome of this write is unknown. It is safe to retry: \
the write will not be applied twice.",retry:s}:h&&e.length>1&&(ae.value={text:"All statements were rolled back."}),!h&&e.some(m=>Jo(m.part.verb))&&se()}catch(i){
Wt(e,i,o),i instanceof z&&i.status===503?ae.value={text:"Nothing was written.",retry:s}:(i instanceof Ce||o.aborted)&&(ae.value={text:"The outcome of this write\
 is unknown. It is safe to retry: the write will not be applied twice.",retry:s})}}var Ui=["COMMIT","END","ROLLBACK"],kr=e=>Ui.includes(e.verb)&&!e.words.has("t\
o");function Bi(e){if(e.some(n=>n.part.verb==="SAVEPOINT"))return!0;let t=e.findLastIndex(n=>n.part.verb==="BEGIN");return t>=0&&!e.slice(t).some(n=>kr(n.part))}
async function Hi(e){let t=await Oe("/db/request",[it()],()=>!0,{signal:e,headers:{"x-quorlite-session":"new"}}),n=t.error??t.results[0]?.error;if(n||!t.session)
throw new Error(n??"The node did not start a session.");return t.session}async function xs(e,t,n,o,a){let s=F.value?F.value===ct&&e.verb==="BEGIN":["BEGIN","SAV\
EPOINT"].includes(e.verb);if(F.value===ct){if(_t="new",!s&&!kr(e))throw new Error("Skipped because the transaction has failed. Roll it back and start a new one.");
if(!s){if(F.value=null,e.verb==="ROLLBACK")return{results:[{}],servedBy:null,index:0,isTruncated:!1};throw new Error("could not commit: the transaction has alre\
ady failed")}}s&&(F.value=ct),_t==="new"&&(_t=await Hi(a));let i={"x-quorlite-session":_t};!s&&F.value&&(i["x-quorlite-transaction"]=F.value);let l=await Oe(`/d\
b/request${n}`,[t],o,{signal:a,headers:i});return l.session&&l.code!=="outcome_unknown"&&(_t=l.session,F.value=l.transaction??(s?ct:null)),l}async function Fi(e,t,n){
F.value||(_t="new");for(let[o,a]of e.entries()){let s=performance.now();try{Sr([a],await xs(a.part,a.statement,jt(t),xr([a],s,!1),n),s)}catch(i){let l=i instanceof
z&&i.status===409||n.aborted,c=kr(a.part);l&&F.value&&!((c||a.part.verb==="RELEASE")&&n.aborted)&&(F.value=c?null:ct),Wt([a],i instanceof z&&i.status===409?new Error(
JSON.parse(i.message).error):i,n)}if(a.error)return Wt(e.slice(o+1),new Error("Skipped because an earlier statement failed."),n)}}async function Tr(e){try{let{error:t}=await xs(
{verb:e,words:new Set},{sql:e},"",()=>!0);if(t)throw new Error(t);ae.value={text:e==="COMMIT"?"The transaction was committed.":"The transaction was rolled back."}}catch(t){
let n=t instanceof z&&t.status===409;n&&(F.value=null),ae.value={text:n?JSON.parse(t.message).error:t.message}}}var ut=w(null);function Dn(){ut.value?.abort(),ut.
value=null}async function Ss(e){let t=new AbortController,{signal:n}=t;for(ut.value=t;!n.aborted&&Ft[0];){let{part:o,statement:a}=Ft[0];try{let s=await ne(`/db/\
subscribe?level=${e.level}`,{method:"POST",headers:{"content-type":"application/json"},body:st([a]),signal:n});for await(let i of _n(s)){let{error:l}=JSON.parse(
i);if(l)throw new z(200,l);let c=vs(o,a,e.level);if(await ys(c,e,n),n.aborted)return;Ft=[c],Vt()}}catch(s){if(n.aborted)return;if(s instanceof z&&s.status!==503)
return ae.value={text:`Could not watch this query: ${s.message}`},Dn()}await new Promise(s=>setTimeout(s,bs))}}async function ks(e){Dn(),me.value?.abort();let t=new AbortController;
me.value=t,ae.value=null;try{await e(t.signal)}finally{me.value===t&&(me.value=null)}}function Ts(e,t){let n=e.map(({part:o,statement:a})=>vs(o,a,t.level));return Ft=
n,Vt(),ks(async o=>{if(F.value||Bi(n))return Fi(n,t,o);if(n.some(a=>!ye(a.part)))return ws(n,t,je(),o);for(let a of n)o.aborted?Wt([a],null,o):await ys(a,t,o)})}
function Cs(e,t,n){if(!ye(e.part))return e.index?`at log index ${e.index.toLocaleString("en-US")}`:"";let o=e.level==="weak"||e.level==="strong",a=o?n||"the lea\
der":t||"this node";return`read on ${a}${a===n&&(o||Ke.value)?", the leader,":""} at level ${e.level}`}var Wi=[["rows","Rows"],["chart","Chart"],["plan","Plan"]];function Ki(e){return e.state==="failed"?"failed":e.columns.length===0?e.state==="running"?"running":
e.affected===void 0?"done":`${D(e.affected,"row")} changed`:`${e.state==="truncated"?"first ":""}${D(e.count,"row")}`}function Es({settings:e}){let[t,n]=_(0),[o,
a]=_("rows"),s=Kt.value,i=s[0]?.rows;L(()=>n(Math.max(0,s.length-1)),[i]);let l=s.findIndex(p=>p.state==="failed");L(()=>{l>=0&&n(l)},[l]);let c=s[t]??s.at(-1);
return c?r("section",{class:"result","aria-label":"Results",children:[r("div",{class:"tabs",children:[s.map((p,u)=>r("button",{"aria-pressed":p===c,class:p.state===
"failed"?"failed":"",onClick:()=>n(u),children:["Line ",p.part.line," ",r("span",{children:Ki(p)})]})),r("span",{class:"grow"}),ye(c.part)&&s.length===1&&!F.value&&
(c.state==="done"||ut.value)&&r("button",{"aria-pressed":ut.value!==null,title:"Refresh the result whenever it changes",onClick:()=>ut.value?Dn():void Ss(e),children:"\
Watch"}),ye(c.part)&&Wi.map(([p,u])=>r("button",{"aria-pressed":o===p,onClick:()=>a(p),children:u}))]}),r(ji,{}),r(Vi,{result:c,view:ye(c.part)?o:"rows"}),r(Gi,
{result:c,settings:e})]}):r("div",{class:"result empty soft delayed",children:me.value?"Running\u2026":"Run a statement to see its results here."})}function ji(){
let e=ae.value;return e&&r("p",{class:"banner",role:"status",children:[e.text," ",e.retry&&r("button",{onClick:e.retry,children:"Retry"})]})}function Vi({result:e,
view:t}){let[n,o]=_(null);if(e.state==="failed"&&t!=="plan")return r("div",{class:"result-body",children:r("p",{class:"error",role:"alert",children:e.error})});
if(t==="plan")return r(Er,{statement:e.statement});if(e.columns.length===0){let s=e.affected===void 0?"Done.":`${D(e.affected,"row")} changed${e.index?` at log \
index ${E(e.index)}`:""}.`,i=e.part.verb==="INSERT"&&e.lastId?` Last insert ID: ${e.lastId}.`:"";return r("div",{class:"result-body empty",children:[r("p",{children:e.
state==="running"?"Running\u2026":s+i}),e.warning&&r("p",{class:"warning",role:"status",children:e.warning})]})}if(t==="chart")return r(as,{result:e},e.columns.
join());let a={columns:e.columns,value:(s,i)=>e.rows[s]?.[i]??null,sortable:!0,label:`Rows of line ${e.part.line}`,open:(s,i)=>o(_e(e.rows[s]?.[i]??null))};return r(
x,{children:[r(Mn,{source:e.rows,rows:e.count,options:a}),n!==null&&r($e,{label:"Full value",class:"value",onClose:()=>o(null),children:[r("pre",{tabIndex:0,children:n}),
r("form",{onSubmit:s=>(s.preventDefault(),o(null)),children:[r("button",{type:"button",class:"plain",onClick:()=>j(n),children:"Copy"}),r("button",{class:"plain",
autofocus:!0,children:"Close"})]})]})]})}function Cr({text:e}){return/^SCAN (?!CONSTANT)/.test(e)?/USING (COVERING )?INDEX/.test(e)?"full index scan":"full tabl\
e scan":/^USE TEMP B-TREE FOR (GROUP|ORDER|DISTINCT)/.test(e)?"temporary sort":/AUTOMATIC/.test(e)?"builds a temporary index":""}function Er({statement:e}){let[
t,n]=_(null);L(()=>{n(null);let a={...e,sql:`EXPLAIN QUERY PLAN ${e.sql}`};lt([a],"&level=none").then(([s])=>{let i=new Map([[0,-1]]),l=(s?.rows??[]).map(([c,p,
,u])=>{let h=(i.get(p)??-1)+1;return i.set(c,h),{depth:h,text:String(u)}});n(l)},s=>n(s.message))},[e]);let o=he(()=>Array.isArray(t)&&t.some(a=>Cr(a)==="full t\
able scan"),[t]);return t===null?r("div",{class:"result-body empty soft delayed",children:"Loading\u2026"}):typeof t=="string"?r("div",{class:"result-body",children:r(
"p",{class:"error",role:"alert",children:t})}):r("div",{class:"result-body",tabIndex:0,role:"group","aria-label":"Plan",children:[r("ol",{class:"plan",children:t.
map(a=>r("li",{class:Cr(a)==="full table scan"?"warn":"",style:{marginLeft:`${a.depth*24}px`},children:[r("code",{children:a.text}),r("span",{children:Cr(a)})]}))}),
t.length===0&&r("p",{class:"hint",children:"This statement does not search or scan any table."}),o&&r("p",{class:"hint",children:"SCAN reads every row of the ta\
ble. An index on the columns in the WHERE clause may avoid this."})]})}function Gi({result:e,settings:t}){let{columns:n,rows:o,state:a}=e,s=ye(e.part)?`/db/quer\
y${jt(t)}`:"/db/request",i={type:"application/json",body:st(An(e.part)?[it(),e.statement]:[e.statement])},l=c=>()=>j(ms(c,n,o),`${D(o.length,"row")} copied.`);return r(
"div",{class:"foot",children:[r("span",{role:"status",children:[a==="running"&&"Running\u2026 ",n.length>0&&`${a==="truncated"?"First ":""}${D(e.count,"row")} i\
n `,bt(e.seconds)]}),r("span",{children:a==="failed"?"":Cs(e,R.value,Q.value)}),a==="truncated"&&r("span",{children:"Result truncated. Use Download to get all r\
ows."}),r("span",{class:"grow"}),n.length>0&&a!=="running"&&r(x,{children:[r(Ie,{label:"Copy these rows",actions:()=>[{name:"Copy as CSV",run:l("csv")},{name:"C\
opy as JSON",run:l("json")},{name:"Copy as Markdown",run:l("markdown")}],children:"Copy\u2026"}),r(Ie,{label:"Download all rows",actions:()=>[{name:"Download CS\
V",run:()=>{yr("csv",e)}},{name:"Download JSON",run:()=>{yr("json",e)}}],children:"Download\u2026"})]}),r("button",{onClick:()=>j(yn(s,i),"Copied as a curl comm\
and."),children:"Copy as curl"})]})}var zi=100;function $r(e,t){try{return JSON.parse(localStorage.getItem(e)??"null")??t}catch{return t}}var qn=(e,t)=>localStorage.setItem(e,JSON.stringify(t)),fe=w(
$r("query.text","")),zt=w(0),Gt=w({}),Qe=w($r("query.history",[])),ze=w({level:"weak",freshness:"",strict:!1,...$r("query.settings",{})}),ie=null;function wt(e){
fe.value=e,ie?.setText(e),location.hash="query"}function In(){let e=ie?.selection();if(e&&e.from!==e.to){let n=fe.value.slice(0,e.from).split(`
`).length-1;return Le(fe.value.slice(e.from,e.to)).map(o=>({...o,line:o.line+n}))}let t=wr(Le(fe.value),zt.value);return t?[t]:[]}function yt(e){if(ie?.closeCompletion(),
e.length===0||N.value)return!0;let t=[...new Set(e.flatMap(o=>gs(o)??[]))];if(t.length===0)return $s(e),!0;let n=t.length===1?"table":"tables";return X.value={title:`\
Drop ${n} ${ve(t)}?`,lines:[`All rows in the ${n} will be deleted on every node.`,...Pn(),"After the change is committed, you can undo it only by restoring a ba\
ckup."],confirmLabel:`Drop ${n}`,kind:"danger",permission:"execute",run:async()=>$s(e)},!0}function $s(e){ie?.markErrorLine(0);let t=fe.value.trim();Qe.value=[t,
...Qe.value.filter(o=>o!==t)].slice(0,zi),qn("query.history",Qe.value);let n=e.map(o=>({part:o,statement:ts(o,Gt.value)}));Ts(n,ze.value).then(()=>ie?.markErrorLine(
Kt.value.find(o=>o.state==="failed")?.part.line??0))}function Qi(){let e=fe.value,t=e===""?0:Qe.value.indexOf(e)+1;if(e!==""&&t===0||e.includes(`
`))return!1;let n=Qe.value[t];return n===void 0||e!==""&&zt.value!==e.length?!1:(ie?.setText(n),!0)}function Ji(){let e=O(null),[t,n]=_("");L(()=>{let a=!1;return import("./editor.js").
then(({mountEditor:s})=>{a||!e.current||(ie=s(e.current,{text:fe.value,statements:Le,onChange:(i,l)=>{fe.value=i,zt.value=l,qn("query.text",i)},keys:{"Mod-Enter":()=>yt(
In()),"Mod-Shift-Enter":()=>yt(Le(fe.value)),ArrowUp:Qi}}),zt.value=0,o(),ie.focus())},()=>n("Could not load the editor. Reload the page.")),()=>{a=!0,ie?.destroy(),
ie=null}},[]);let o=()=>ie?.setSchema(Object.fromEntries((H.value?.tables??[]).map(a=>[a.name,a.columns.map(({name:s,type:i})=>({label:s,detail:i}))])));return L(
o,[H.value]),r("div",{class:"editor",ref:e,children:t})}function Yi(){let e=H.value?.tables??[],t=new Set(Le(fe.value).flatMap(o=>[...o.words])),n=e.filter(o=>t.
has(o.name.toLowerCase()));return e.length===0?r("p",{class:"soft delayed",children:H.value?"No tables yet.":"Loading\u2026"}):r(x,{children:(n.length?n:e).map(
o=>r(x,{children:[r("h2",{children:r("a",{href:`#data/${encodeURIComponent(o.name)}`,children:o.name})}),n.length>0&&r("ul",{children:o.columns.map(a=>r("li",{children:[
a.name,r("span",{children:[a.type,a.key>0&&", key"]})]}))})]}))})}function Xi(){if(Qe.value.length===0)return r("p",{class:"soft",children:"Queries that you run\
 appear here. The history is stored in this browser."});let e=()=>{Qe.value=[],qn("query.history",[])};return r(x,{children:[r("ul",{class:"history",children:Qe.
value.map(t=>r("li",{children:r("button",{title:t,onClick:()=>(ie?.setText(t),ie?.focus()),children:t.replace(/\s+/g," ").slice(0,80)})}))}),r("button",{class:"\
plain",onClick:e,children:"Clear"})]})}var Qt=w([]);function On(){document.hidden||N.value||!k("leader-ops")||ee("/quorlite/queries").then(({queries:e})=>Qt.value=
e,()=>{})}function Zi(){if(!k("leader-ops"))return r("p",{class:"soft",children:"Viewing running queries requires the leader-ops permission."});if(Qt.value.length===
0)return r("p",{class:"soft",children:"No queries are running on this node."});let e=t=>ne(`/quorlite/queries?id=${t}`,{method:"DELETE"}).then(On,On);return r("\
ul",{class:"reads",children:Qt.value.map(({id:t,sql:n,age:o,client:a})=>r("li",{children:[r("code",{title:n,children:n.replace(/\s+/g," ").slice(0,60)}),r("span",
{children:[J(o),", ",a??"another node"," ",r("button",{onClick:()=>e(t),children:"Cancel"})]})]}))})}var Rs={Tables:Yi,History:Xi,Running:Zi};function el(){let[
e,t]=_("Tables");L(()=>{On();let o=setInterval(On,3e3);return()=>clearInterval(o)},[]);let n=Rs[e];return r("aside",{class:"sidebar","aria-label":"Query tools",
children:[r("div",{class:"tabs",children:Object.keys(Rs).map(o=>r("button",{"aria-pressed":e===o,onClick:()=>t(o),children:[o," ",o==="Running"&&Qt.value.length>
0&&r("em",{children:Qt.value.length})]}))}),r("div",{class:"sidebar-body",tabIndex:0,role:"group","aria-label":e,children:r(n,{})})]})}function tl({parts:e}){let t=[
...new Set(e.flatMap(hr))];return r(x,{children:t.map(n=>r("label",{class:"parameter",children:[r("code",{children:n}),r("input",{value:Gt.value[n]??"",size:12,
"aria-label":`Value of ${n}`,autocomplete:"off",spellcheck:!1,onInput:o=>Gt.value={...Gt.value,[n]:o.currentTarget.value},onKeyDown:o=>o.key==="Enter"&&yt(In())}),
r("span",{class:"faint",children:es(Gt.value[n]??"")})]}))})}function nl(){let e=ze.value,t=n=>{ze.value={...e,...n},qn("query.settings",ze.value)};return r(x,{
children:[e.level==="none"&&r(x,{children:[r("label",{class:"pick",children:["Freshness ",r("input",{size:4,placeholder:"5s",value:e.freshness,onChange:n=>t({freshness:n.
currentTarget.value})})]}),r("label",{class:"pick",children:[r("input",{type:"checkbox",checked:e.strict,disabled:!e.freshness,onChange:n=>t({strict:n.currentTarget.
checked})})," strict"]})]}),r("label",{class:"pick",children:["Read consistency"," ",r("select",{value:e.level,onChange:n=>t({level:n.currentTarget.value}),children:Qo.
map(n=>r("option",{children:n}))})]})]})}function rl(e){e.defaultPrevented||e.key!=="Enter"||!(e.ctrlKey||e.metaKey)||(e.preventDefault(),yt(e.shiftKey?Le(fe.value):
In()))}function Ps(){L(()=>{se()},[]);let e=Le(fe.value),t=wr(e,zt.value),n=rt.value&&t!==void 0&&!ye(t),o=k("execute");return r("section",{class:"page query",onKeyDown:rl,
children:[r("h1",{class:"sr-only",children:"Query"}),r("div",{class:"write-area",children:[r(Ji,{}),r(el,{})]}),r("div",{class:"run",children:[me.value?r("butto\
n",{class:"main",onClick:()=>me.value?.abort(),children:"Stop"}):r("button",{class:"main",disabled:!t||n||N.value!==null,onClick:()=>yt(In()),children:["Run ",r(
"kbd",{children:"Ctrl \u21B5"})]}),e.length>1&&r("button",{class:"plain",disabled:me.value!==null||rt.value||N.value!==null,onClick:()=>yt(e),children:"Run all"}),
F.value&&r(x,{children:[r("span",{children:F.value===ct?"The transaction failed. None of its changes were committed.":"A transaction is open."}),r("button",{disabled:me.
value!==null,onClick:()=>Tr("COMMIT"),children:"Commit"}),r("button",{disabled:me.value!==null,onClick:()=>Tr("ROLLBACK"),children:"Roll back"})]}),r(tl,{parts:t?
[t]:[]}),n&&!xn("no_leader")&&r("span",{class:"soft",children:"Writes are unavailable until a leader is elected."}),rt.value&&!n&&ze.value.level!=="none"&&r("bu\
tton",{onClick:()=>ze.value={...ze.value,level:"none"},children:"Switch to level none to read without a leader"}),!o&&r("span",{class:"soft",children:[Fe.value.
user?`${Fe.value.user} has`:"You have"," read-only access."]}),r("span",{class:"grow"}),r(Rn,{disabled:F.value!==null}),r(nl,{})]}),r(Es,{settings:ze.value})]})}var Lr="/quorlite/statements",Ls="Statement statistics",Rr=e=>e>0&&e<.001?`${Math.round(e*1e6)} \xB5s`:bt(e),Pr=[{field:"calls",label:"Calls",format:E},{field:"\
total_time",label:"Total time",format:Rr},{field:"mean_time",label:"Mean",format:Rr},{field:"max_time",label:"Max",format:Rr},{field:"rows",label:"Rows",format:E},
{field:"errors",label:"Errors",format:E},{field:"full_scans",label:"Full scans",format:E}];function ol(e){X.value={title:"Reset the statement statistics?",lines:[
"Every node discards its statistics and starts counting again.","Your data is not affected."],request:{method:"DELETE",path:Lr},confirmLabel:"Reset",kind:"main",
permission:"leader-ops",run:async()=>{let{nodes:t}=await ee(`${Lr}?${mr}`,{method:"DELETE"});e();let n=t.filter(o=>o.error).map(o=>o.id);if(n.length>0)throw new Error(
`${ve(n)} did not respond. The statistics of the other nodes were reset.`)}}}function sl({statement:{sql:e,has_plan:t}}){let n=he(()=>({sql:e,values:Le(e)[0]?.parameters.
map(()=>null)??[]}),[e]);return r("div",{class:"details",children:[t?k("query")?r(Er,{statement:n}):r("p",{class:"soft",children:"Viewing the query plan require\
s the query permission."}):r("p",{class:"soft",children:"No query plan is available for this statement."}),r("p",{class:"command",children:[t&&r("button",{class:"\
plain",onClick:()=>wt(e),children:"Open in editor"}),r("button",{class:"plain",onClick:()=>j(e),children:"Copy"})]})]})}function al({statements:e,sort:t,onSort:n}){
let[o,a]=_("");return r("div",{class:"scroll",children:r("table",{class:"statements","aria-label":"Statements",children:[r("thead",{children:r("tr",{children:[r(
"th",{children:"Statement"}),Pr.map(({field:s,label:i})=>r("th",{class:"num","aria-sort":s===t?"descending":void 0,children:r("button",{onClick:()=>n(s),children:i})}))]})}),
r("tbody",{children:e.map(s=>r(x,{children:[r("tr",{children:[r("td",{children:r("button",{class:"sql","aria-expanded":s.id===o,onClick:()=>a(s.id===o?"":s.id),
children:r("code",{children:s.sql})})}),Pr.map(({field:i,label:l,format:c})=>r("td",{class:`num ${s[i]===0?"faint":i}`,"data-label":l,children:c(s[i])}))]}),s.id===
o&&r("tr",{class:"expanded",children:r("td",{colSpan:1+Pr.length,children:r(sl,{statement:s})})})]},s.id))})]})})}function il(){let[e,t]=_("total_time"),[n,o]=_(
""),a=kn(`${Lr}?sort=${e}${n&&`&node=${encodeURIComponent(n)}`}`),{data:s}=a;return r("section",{class:"page activity",children:[r("div",{class:"headline",children:r(
"div",{children:[r("h1",{children:Ls}),r("p",{children:"Totals since each node started or was reset. Values are omitted. Select a statement to see its query pla\
n."})]})}),r("div",{class:"toolbar",children:[U.value.length>1&&r("label",{class:"pick",children:["Node"," ",r("select",{value:n,onChange:i=>o(i.currentTarget.value),
children:[r("option",{value:"",children:"All nodes"}),U.value.map(({id:i})=>r("option",{value:i,children:i}))]})]}),r("span",{class:"grow"}),r("button",{class:"\
plain",onClick:a.reload,children:"Refresh"}),r("button",{class:"plain",onClick:()=>ol(a.reload),children:"Reset\u2026"})]}),r(Tn,{activity:a}),!s&&!a.error&&r("\
p",{class:"note delayed",children:"Loading\u2026"}),s?.count===0&&r("p",{class:"note",children:"No statements have run yet."}),s&&s.count>0&&r(x,{children:[r(al,
{statements:s.statements,sort:e,onSort:t}),r("p",{class:"note",children:[s.count>s.statements.length&&`The top ${s.statements.length} of `,D(s.count,"statement"),
".",s.evictions>0&&" Statements with a low total time were removed to make room for others."]})]})]})}function Ns(){return k("leader-ops")?r(il,{}):r(Cn,{title:Ls,
permission:"leader-ops"})}var Nr=1e3,ll=["zero","one","two","three","four"],cl=e=>e.voter||e.catching_up===!0;function Un(e){let t={h:3600,m:60,s:1,ms:.001,\u00B5s:1e-6,ns:1e-9};return[...e.
matchAll(/([\d.]+)(ms|µs|ns|h|m|s)/g)].reduce((n,[,o,a])=>n+Number(o)*(t[a??""]??0),0)}var ul={send_database:"Transfer to",receive_database:"Transfer from",backup:"\
Backup",dump:"SQL dump",restore:"Restore"};function Ms(e){let t=[ul[e.kind]??e.kind,e.peer].filter(Boolean).join(" "),n=e.total_bytes?`${te(e.done_bytes)} of ${te(
e.total_bytes)}`:e.done_bytes>0&&te(e.done_bytes),o=e.seconds_left&&`about ${J(e.seconds_left)} left`;return`${t}: ${[e.phase,n,o].filter(Boolean).join(", ")}.`}
function As(e){return dl(e)??pl(e)??Mr(e.problems)??hl(e)}function dl({offlineSince:e,localId:t}){if(e===null)return;let n=`The connection was lost at ${ot(e)}.\
 Showing the last known state, and retrying every 2 s.`;return{level:"critical",title:`The console cannot reach ${t||"the node"}.`,text:n,showOtherConsoles:!0}}
function pl({isStatusDenied:e}){return e?{level:"",title:"You cannot view the cluster status.",text:"This requires the status permission."}:void 0}function Mr(e){
let t=[];for(let a of e){let s=t.find(([{name:i,remedy:l}])=>i===a.name&&l===a.remedy);s?s.push(a):t.push([a])}let[n,...o]=t.map(ml);return n&&{...n,otherProblems:o}}
function ml(e){let[{severity:t,summary:n,description:o,remedy:a}]=e,s=ve([...new Set(e.map(c=>c.node))].sort()),l=e.every(c=>c.description===o)?o:e.map(c=>`${c.
description} (${c.node})`).join("; ");return{level:t==="critical"?"critical":"warn",title:`${s}: ${n}.`,text:`Details: ${l}. Remedy: ${a}.`}}function fl(e){let t=Math.
floor((e.filter(n=>n.voter).length-1)/2);return t<=0?"If any voter fails, writes will stop.":`The cluster can tolerate ${ll[t]??t} voter ${t===1?"failure":"fail\
ures"}.`}function hl(e){let{members:t,leader:n}=e;if(!n)return{level:"",title:"Loading\u2026",text:""};let o=t.filter(cl),s=t.filter(l=>l.catching_up||(e.lagOf(
l)??0)>Nr).map(l=>{let c=e.catchUpSeconds(l.id);return`${l.id} is catching up${c?`, about ${J(c)} left`:""}.`});return o.length<=1?{level:"",title:`${n} is the \
only voter: there is no fault tolerance.`,text:["Add two more nodes to tolerate one failure.",...s].join(" ")}:{level:"",title:`${n} is the leader, and ${o.length===
2?"both":`all ${o.length}`} voters are up.`,text:[fl(t),...s].join(" ")}}var Ds="application/json";function Jt(e,t){let{method:n,path:o,type:a,body:s}=e.request,i=async()=>{await ne(o,{method:n,headers:a?{"content-type":a}:{},body:s}),
Y(t),await Uo()};X.value={...e,run:i}}function Os({id:e}){Jt({title:`Make ${e} the leader?`,lines:[`Writes pause for about a second, until ${e} takes over. No w\
rites are lost.`,"Reads at level none are not affected."],request:{method:"POST",path:"/leader?wait",type:Ds,body:JSON.stringify({id:e})},confirmLabel:"Transfer\
 leadership",kind:"main",permission:"leader-ops"},`${e} is now the leader.`)}function gl(e){if(!e.voter)return"This node is a read replica, so the quorum is not\
 affected.";let t=U.value.filter(i=>i.voter&&i.id!==e.id),n=t.filter(i=>i.reachable).length,o=Math.floor(t.length/2)+1;if(t.length===0)return"This node is the o\
nly voter. The cluster would no longer accept writes.";if(n<o)return`Only ${n} of the ${t.length} remaining voters are up. The cluster would lose its quorum and\
 no longer accept writes.`;if(t.length===1)return"1 voter will remain. If it fails, the cluster is unavailable.";let a=n-o,s=`${t.length} voters will remain`;return a===
0?`${s}, and ${t.length===2?"both":"all reachable voters"} must stay up to accept writes.`:`${s}, and ${a} of them can fail without losing the quorum.`}function qs(e){
let{id:t}=e;Jt({title:`Remove ${t} from the cluster?`,lines:[gl(e),`${t} will have to join again to return to the cluster.`],request:{method:"DELETE",path:"/rem\
ove",type:Ds,body:JSON.stringify({id:t})},confirmLabel:`Remove ${t}`,kind:"danger",permission:"remove"},`Removed ${t}.`)}function Bn(){Jt({title:"Check all repl\
icas for consistency?",lines:["Each node reads its entire database at low priority. Writes are not blocked.","A node that diverges from the majority is quaranti\
ned and resyncs automatically."],request:{method:"POST",path:"/quorlite/verify"},confirmLabel:"Run check",kind:"main",permission:"snapshot"},"Consistency check \
started.")}function Hn(){Jt({title:`Compact the log on ${R.value}?`,lines:[`${R.value} truncates its log up to index ${E(Dt.value)}, but keeps some trailing ent\
ries for slow followers.`,"A follower that is further behind has to download the whole database.","This does not create a backup. Nodes also compact their logs \
automatically."],request:{method:"POST",path:"/snapshot"},confirmLabel:"Compact log",kind:"main",permission:"snapshot"},`Compacted the log on ${R.value}.`)}function Is(){
Jt({title:`Resync ${R.value}?`,lines:[`${R.value} stops serving requests until it has downloaded the database from ${Q.value}.`,"Use this if you know that this \
node's data is corrupt or has diverged."],request:{method:"POST",path:"/quorlite/resync"},confirmLabel:"Resync",kind:"danger",permission:"load"},`${R.value} is \
resyncing.`)}var bl=5.2,Ar=10,Yt=e=>`calc((100% - 7px) * ${Math.max(0,1-Math.log10(Math.max(1,e/Ar))/bl).toFixed(4)})`,we=(e,t="")=>`${e.api_addr??""}/console/${t}`,vl=e=>(e.
api_addr??"").replace(/^https?:\/\//,"");function _l(e){return e.reachable?e.quarantine?"quarantined":e.leader?"leader":e.voter||e.catching_up?"":"replica":"unr\
eachable"}function yl({member:e,lag:t}){let n=_l(e);return r("div",{class:"track",role:"cell",children:[(t??0)>Ar&&r("i",{class:`gap ${n==="unreachable"?"unreac\
hable":""}`,style:{left:Yt(t??0)}}),r("i",{class:`dot ${n} ${t===void 0?"unknown":""}`,style:{left:Yt(t??0)}})]})}function wl({member:e}){return e.reachable?e.quarantine?
r("span",{class:"state",children:"quarantined"}):e.leader?r(x,{children:"leader"}):e.id===R.value&&A.value?.store.raft?.state==="Candidate"?r(x,{children:"candi\
date"}):r(x,{children:e.catching_up?"joining as voter":e.voter?"voter":"read replica"}):r("span",{class:"state",children:"unreachable"})}function xl(e){let t=e.
reachable&&e.id!==R.value?[{name:"Open console",href:we(e)}]:[],n=e.voter&&e.reachable&&!e.quarantine&&!e.leader&&Q.value&&k("leader-ops");return[...t,...n?[{name:"\
Make leader\u2026",run:()=>Os(e)}]:[],...e.id===R.value&&Q.value&&k("snapshot")?[{name:"Compact log\u2026",run:Hn}]:[],...e.id===R.value&&!e.leader&&k("load")?[
{name:"Resync\u2026",red:!0,run:Is}]:[],...k("remove")&&Q.value?[{name:"Remove\u2026",red:!0,run:()=>qs(e)}]:[]]}function Sl({member:e,gridRow:t}){let n=Ot(e),o=(n??
0)>Nr,a=n!==void 0&&e.reachable&&!e.quarantine&&!N.value,s=o?Sn(e.id):void 0,i=e.reachable?e.quarantine?"warn":"":"critical",l=N.value?[]:xl(e);return r("div",{
class:`node ${i} ${(n??0)>Ar?"":"caught-up"}`,role:"row",style:{gridRow:t},children:[r("b",{class:"name",role:"cell",children:[e.id,e.id===R.value&&r("span",{class:"\
faint",children:" this node"})]}),r("span",{role:"cell",class:`role ${e.leader?"leader":""}`,children:r(wl,{member:e})}),r("span",{class:"address",role:"cell",children:e.
api_addr?r("a",{href:we(e),children:vl(e)}):r("span",{class:"faint",children:"\u2013"})}),r(yl,{member:e,lag:n}),r("span",{role:"cell",class:"behind num",children:[
s!==void 0&&r("span",{class:"soft",children:[J(s)," left"]}),(n??0)>=100?E(n??0):r("span",{class:"faint",children:a?"up to date":"unknown"})]}),r("span",{role:"\
cell",class:"time num",children:e.id!==R.value&&e.time!==void 0?bt(e.time):"\u2013"}),r("span",{role:"cell",class:"version num",children:e.version.replace(/^v/,
"")||"\u2013"}),r("span",{role:"cell",class:"more-cell",children:l.length>0&&r(Ie,{label:`Actions for ${e.id}`,class:"icon",actions:()=>l,children:r(Ln,{})})})]})}
var kl=[[1e4,"10k"],[1e3,"1k"],[100,"100"],[0,"0"]];function Us(){let e=A.value?.store.raft?.purged_index??0,t=Dt.value-e,n=e>0&&t>2e4;return r("div",{class:"no\
des",role:"table","aria-label":"Nodes",children:[r("div",{class:"head",role:"row",style:{gridRow:1},children:[r("span",{role:"columnheader",children:"Node"}),r(
"span",{role:"columnheader",children:"Role"}),r("span",{role:"columnheader",children:"Console"}),r("div",{class:"track scale",role:"columnheader",children:[r("s\
pan",{class:"title",children:"Entries behind"}),n&&r("span",{class:"old",style:{right:`calc(100% - ${Yt(t)} + 8px)`},children:"needs a snapshot"}),kl.map(([o,a])=>r(
"span",{class:"tick","aria-hidden":"true",style:{left:Yt(o)},children:a}))]}),r("span",{role:"columnheader",class:"num",children:"Lag"}),r("span",{role:"columnh\
eader",class:"num",children:"Latency"}),r("span",{role:"columnheader",class:"num",children:"Version"}),r("span",{role:"columnheader",children:r("span",{class:"s\
r-only",children:"Actions"})})]}),r("i",{class:"log","aria-hidden":"true",style:{gridRow:`1 / ${U.value.length+2}`},children:e>0&&r("i",{style:{width:Yt(t)}})}),
U.value.map((o,a)=>r(Sl,{member:o,gridRow:a+2},o.id))]})}var Dr=w(null),Tl=40,Bs=6;function Cl(e){let t=10**Math.floor(Math.log10(e));return[1,1.5,2,3,4,5,6,8,10].map(n=>n*t).find(n=>n>=e*1.02)??t*10}function El(e,t,n){
let o=be-e.length;return e.map((a,s)=>{if(Number.isNaN(a))return"";let i=s>0&&!Number.isNaN(e[s-1]);return`${i?"L":"M"}${t(o+s).toFixed(1)} ${n(a).toFixed(1)}${i?
"":"h.1"}`}).join("")}function Ne({title:e,unit:t,lines:n,format:o=E,minScale:a=1,fixedScale:s,placeholder:i}){let l=O(null),[c,p]=_({width:400,height:116});ce(
()=>{let C=()=>{let Ue=l.current?.querySelector("svg")?.getBoundingClientRect();Ue?.width&&p({width:Ue.width,height:Ue.height})},B=new ResizeObserver(C);return l.
current&&B.observe(l.current),C(),()=>B.disconnect()},[]);let{width:u,height:h}=c,[m,d]=[u-Tl,h-20],f=s??Cl(Math.max(a*.98,...n.flatMap(C=>C.points.filter(B=>!Number.
isNaN(B))))),g=C=>C/(be-1)*m,v=C=>d-C/f*(d-Bs),b=Dr.value,y=C=>C.points[b===null?C.points.length-1:b-(be-C.points.length)]??NaN,M=C=>!Number.isNaN(y(C))||n.every(
B=>Number.isNaN(y(B))),P=C=>C===n.length-1?"c1":"c2",q=C=>{let B=l.current?.getBoundingClientRect();B&&(Dr.value=Math.min(be-1,Math.max(0,Math.round((C.clientX-
B.left)/m*(be-1)))))},Te=b===null?"now":`${Math.round((be-1-b)*ft/60)} min ago`;return r("figure",{class:"chart",ref:l,onPointerMove:q,onPointerLeave:()=>Dr.value=
null,children:[r("figcaption",{children:[r("b",{children:e}),!i&&n.map((C,B)=>M(C)&&r("span",{class:`key ${P(B)} ${n.length===1?"only":""}`,children:[C.name," ",
r("em",{children:Number.isNaN(y(C))?"\u2013":o(y(C))})," ",t]}))]}),i?r("p",{class:"placeholder soft",children:i}):null,r("svg",{role:"img","aria-label":`${e}, \
last 15 minutes`,children:[[0,.5,1].map(C=>r("line",{x1:"0",x2:m,y1:Math.round(v(f*C)),y2:Math.round(v(f*C))})),!i&&[.5,1].map(C=>r("text",{x:u,y:Math.round(v(f*
C))+4,"text-anchor":"end",children:o(f*C)})),!i&&n.map((C,B)=>r("path",{class:P(B),d:El(C.points,g,v)})),b!==null&&!i&&r("line",{class:"cursor",x1:g(b),x2:g(b),
y1:Bs,y2:d}),r("text",{class:"time",x:"0",y:h-4,children:"15 min ago"}),r("text",{class:"time",x:m,y:h-4,"text-anchor":"end",children:Te})]})]})}function Fn(e=We.value){return As({localId:R.value,leader:Q.value,members:U.value,offlineSince:N.value,isStatusDenied:Ee.value,problems:e,lagOf:Ot,catchUpSeconds:Sn})}
function qr(){let e=U.value.filter(t=>t.id!==R.value&&t.reachable&&t.api_addr);return e.length===0?null:r(x,{children:[" ","Try another node's console:"," ",e.map(
(t,n)=>r(x,{children:[n>0&&", ",r("a",{href:we(t,location.hash),children:t.id})]})),"."]})}function Ir({health:e}){return e.otherProblems?.map(({level:t,title:n,
text:o})=>r("p",{children:[r("b",{class:t,children:n})," ",o]}))}function $l(){let e=Fn(),t=A.value?.store.open&&!N.value,n=`quorlited -node-id n2 -join ${A.value?.
store.addr} data2`,o=U.value.length===1&&!e.level;return r("div",{class:`headline ${e.level} ${A.value?"":"delayed"}`,children:[r("div",{role:"status",children:[
r("h1",{children:e.title}),r("p",{children:[e.text,e.showOtherConsoles&&r(qr,{})]}),r(Ir,{health:e}),t&&A.value?.store.jobs?.map(a=>r("p",{children:Ms(a)})),o&&
r("p",{class:"command",children:[r("code",{children:n}),r("button",{onClick:()=>j(n),children:"Copy"})]})]}),t&&Q.value&&k("snapshot")&&r("div",{class:"actions",
children:r("button",{class:"plain",onClick:Bn,children:"Check consistency\u2026"})})]})}var Or=e=>e<10?e.toFixed(1):E(e);function Hs(e){let[t,n]=e>=1e9?["GB",1e9]:
["MB",1e6];return{unit:t,format:o=>(o/n).toFixed(e/n<100?t==="GB"?2:1:0)}}function Rl(){let e=tt.value,t=c=>e.map(c),n=(...c)=>Math.max(0,...e.flatMap(p=>c.map(
u=>u(p))).filter(p=>p>0)),o=[...new Set(e.flatMap(c=>Object.keys(c.lag)))].sort(),a=Hs(n(c=>c.database,c=>c.log)),s=Hs(n(c=>c.memory)),i=U.value.find(c=>c.leader),
l=Ke.value?null:i?r(x,{children:["Measured on ",r("a",{href:we(i),children:"the leader"})]}):"Measured on the leader";return r("div",{class:"charts",children:[r(
Ne,{title:"Writes",unit:"/s",lines:[{points:t(c=>c.writes)}],minScale:10}),r(Ne,{title:"Reads",unit:"/s",lines:[{points:t(c=>c.reads)}],minScale:10}),r(Ne,{title:"\
Write latency",unit:"ms",lines:[{name:"p50",points:t(c=>c.p50)},{name:"p99",points:t(c=>c.p99)}],format:Or,minScale:5,placeholder:l}),r(Ne,{title:"Transactions",
unit:"/s",lines:[{name:"commits",points:t(c=>c.commits)},{name:"conflicts",points:t(c=>c.conflicts)}],format:Or,minScale:10}),r(Ne,{title:"Write lock utilizatio\
n",unit:"%",lines:[{points:t(c=>c.lockHeld)}],fixedScale:100,placeholder:l}),r(Ne,{title:"Waiting for the lock",unit:"writers",lines:[{points:t(c=>c.lockWaiters)}],
format:Or,placeholder:l}),r(Ne,{title:"Replication lag",unit:"entries",lines:(o.length?o:[""]).map(c=>({name:c||R.value,points:t(p=>p.lag[c]??NaN)})),minScale:100}),
r(Ne,{title:"Disk",unit:a.unit,lines:[{name:"log",points:t(c=>c.log)},{name:"database",points:t(c=>c.database)}],format:a.format,minScale:1e6}),r(Ne,{title:"Mem\
ory",unit:s.unit,lines:[{points:t(c=>c.memory)}],format:s.format,minScale:1e6})]})}function Pl(){let[e,t]=[pr.value,nt.value],n=Ke.value&&e&&t&&e!==t?Ao(e,t):[],
o=n.reduce((s,i)=>s+i.ms,0);if(o===0)return null;let a=s=>s<10?s.toFixed(2):E(s);return r("div",{class:"stages",children:[r("h2",{children:["An average write ta\
kes ",a(o)," ms"]}),r("ol",{children:n.map((s,i)=>r("li",{class:`s${i} ${s.ms<o*.08?"small":""}`,style:{flex:`${s.ms/o} 0 0`},title:`${a(s.ms)} ms ${s.name}`,children:[
r("b",{children:a(s.ms)})," ",s.name]}))})]})}var Fs=[["HTTP",e=>e.http],["Cluster",e=>({...e.cluster,mux:e.mux})],["Raft",e=>e.store.raft],["SQLite",e=>e.store.
sqlite3],["Store",e=>Object.fromEntries(Object.entries(e.store).filter(([t])=>!["raft","sqlite3","snapshot_store","nodes"].includes(t)))],["Snapshots",e=>e.store.
snapshot_store],["System",e=>({...e.os,...e.runtime,...e.build,...e.node})]];function Ll({tree:e}){let t=[],n=(o,a)=>{if(a!==null&&typeof a=="object"&&!Array.isArray(
a))for(let[s,i]of Object.entries(a))n(o?`${o}.${s}`:s,i);else t.push([o,typeof a=="string"?a:JSON.stringify(a)])};return n("",e),r("dl",{children:t.map(([o,a])=>r(
"div",{children:[r("dt",{children:o}),r("dd",{children:a||"\u2013"})]}))})}function Nl(){let[e,t]=_(""),n=A.value;if(!n)return null;let o=JSON.stringify(n,null,
2),a=Fs.find(([s])=>s===e);return r("section",{class:"more",children:[r("p",{children:[r("span",{class:"faint",children:["Details for ",R.value]}),[...Fs.map(([
s])=>s),"Status as JSON"].map(s=>r("button",{class:"link","aria-expanded":e===s,onClick:()=>t(e===s?"":s),children:s}))]}),a&&r(Ll,{tree:a[1](n)}),e==="Status a\
s JSON"&&r(x,{children:[r("button",{class:"plain",onClick:()=>j(o),children:"Copy"}),r("pre",{tabIndex:0,children:o})]})]})}function Ws(e,{percent:t,seconds_left:n}){
return`${e} ${t}% done${n===null?"":`, about ${J(n)} left`}`}function Ml(){let{verification:e,hashing:t}=A.value?.store.divergence??{},n=t?` \xB7 ${Ws("hashing",
t)}`:"";return e?.running?` \xB7 ${Ws("consistency check",e.running)}${n}`:e?.error?` \xB7 consistency check incomplete: ${e.error}${n}`:e?.last?` \xB7 consistency\
 checked ${J(e.age_seconds)} ago${n}`:n}function Ks(){let e=A.value,t=e?.store.raft;return r("section",{class:`page cluster ${N.value?"stale":""}`,children:[r($l,
{}),e?.store.open&&r(x,{children:[r(Us,{}),r("div",{class:"part",children:[r("h2",{children:R.value}),r("span",{class:"soft",children:["up ",J(Un(e.node.uptime)),
" \xB7 HTTP ",e.cluster?.api_addr," \xB7 Raft ",e.store.addr," \xB7 term ",t?.term,Ml()]})]}),r(Rl,{}),r(Pl,{}),r(Nl,{})]})]})}var Xt=class extends Error{constructor(n,o){super(n);this.isOutcomeUnknown=o}isOutcomeUnknown};async function xt(e,t,n){let o={};try{for await(let a of _n(await ne(
e,t))){if(o=JSON.parse(a),!o.progress)continue;let{stage:s,bytes:i,total_bytes:l,index:c}=o.progress,p=l?` of ${te(l)}`:"";n(`Progress: ${s}${i?`, ${te(i)}${p}`:
c?`, entry ${E(c)}`:""}\u2026`)}}catch(a){if(![Ce,TypeError,SyntaxError].some(s=>a instanceof s))throw a}if(o.result)return o.result;throw new Xt(o.error??"The \
connection to the node was lost.",!o.error||o.code==="outcome_unknown")}var Wn="/quorlite/backups",Zt=e=>de(Date.parse(e));function Al({is_valid:e,problem:t,restore_point:n}){return e?n?`The restore drill passed: the state at ${Zt(n.
time)} can be restored.`:"The restore drill passed.":`The restore drill failed: ${t}.`}function Dl({ranges:e,gaps:t}){let n=e[0],o=e.at(-1);if(!n||!o)return"";let a=t.
length>0?`, except for ${D(t.length,"gap")}`:"";return`Restorable from ${Zt(n.from)} to ${Zt(o.until)}${a}.`}function Ol({history:e}){let{id:t,state:n,is_own:o,
is_foreign:a,bytes:s,last_write:i}=e,l=[o&&"this cluster",a&&"files without a manifest",n==="retired"&&"retired",i&&`last write at ${Zt(i)}`,te(s)];return r(x,{
children:["History ",r("code",{children:t})," (",l.filter(Boolean).join(", "),")."," "]})}function ql({listing:e,showsNames:t,isBusy:n,verify:o}){let a=e.histories.
length>1;return r("div",{class:"scroll",tabIndex:0,role:"group","aria-label":"Automatic backups, newest first",children:r("table",{children:[r("thead",{children:r(
"tr",{children:[r("th",{children:"Time"}),t&&r("th",{children:"Name"}),a&&r("th",{children:"History"}),r("th",{children:"Kind"}),r("th",{class:"num",children:"S\
ize"}),r("td",{})]})}),r("tbody",{children:e.backups.toReversed().map(s=>r("tr",{children:[r("td",{children:r("code",{title:Zt(s.time),children:s.label})}),t&&r(
"td",{children:r("code",{children:s.name})}),a&&r("td",{children:r("code",{children:s.history})}),r("td",{children:[s.kind,s.is_missing&&r("span",{class:"warnin\
g",children:", missing"}),s.is_suspect&&r("span",{class:"warning",children:", suspect"})]}),r("td",{class:"num",children:te(s.bytes)}),r("td",{class:"num",children:r(
"button",{disabled:n,"aria-label":`Verify backup ${s.label}`,onClick:()=>o(s),children:"Verify"})})]},s.name))})]})})}function js({listing:e,setListing:t}){let[
n,o]=_(!1),[a,s]=_(""),[i,l]=_(null),c=O(null),p=g=>l({status:"running",text:g}),u=async()=>{try{t(await ee(Wn)),s("")}catch(g){s(g.message)}};L(()=>(k("backup")&&
u(),()=>c.current?.abort()),[]);let h=async()=>{p("Taking a backup\u2026");try{let{index:g}=await xt(Wn,{method:"POST"},p);k("backup")&&await u(),l({status:"suc\
ceeded",text:g===null?"There is nothing to back up, because the database has never been written to.":"Stored a backup of the database."})}catch(g){l({status:"fa\
iled",text:g.message})}},m=()=>{X.value={title:"Back up the database now?",lines:["The leader uploads a backup, even if nothing has changed.","Like a scheduled \
backup, it can expire earlier backups."],request:{method:"POST",path:Wn},confirmLabel:"Back up",kind:"main",permission:"snapshot",run:async()=>{h()}}},d=async g=>{
let{signal:v}=c.current=new AbortController;p(`Verifying ${g?.label??"the newest state"}\u2026`);try{let b=await xt(`${Wn}/verify${g?`?${new URLSearchParams({name:g.
name})}`:""}`,{method:"POST",signal:v},p);l({status:b.is_valid?"succeeded":"failed",text:Al(b)})}catch(b){l({status:"failed",text:b.message})}},f=i?.status==="r\
unning";return r("section",{class:"automatic",children:[r("div",{class:"toolbar",children:[r("h2",{children:"Automatic backups"}),k("backup")&&r(x,{children:[r(
"label",{children:[r("input",{type:"checkbox",checked:n,onChange:g=>o(g.currentTarget.checked)})," Show names"]}),r("button",{class:"plain",onClick:u,children:"\
Refresh"}),r("button",{class:"plain",disabled:f,onClick:()=>d(),children:"Verify latest"})]}),k("snapshot")&&r("button",{class:"plain",disabled:f,onClick:m,children:"\
Back up now\u2026"})]}),e&&e.backups.length>0&&r(ql,{listing:e,showsNames:n,isBusy:f,verify:d}),e&&r("p",{class:"soft",children:[e.backups.length>0?D(e.backups.
length,"backup"):"There is no backup"," at ",e.destination,"."]}),e?.histories.map(g=>r("p",{children:[e.histories.length>1&&r(Ol,{history:g}),Dl(g)]},g.id)),e?.
default&&e.histories.length>1&&r("p",{class:"soft",children:["An empty cluster would restore history ",e.default.history,"."]}),e?.no_default_reason&&e.histories.
length>0&&!xn("backup_conflict")&&r("p",{class:"warning",children:["A restore needs a decision: ",e.no_default_reason]}),!k("snapshot")&&r("p",{class:"soft",children:"\
Taking a backup requires the snapshot permission."}),!k("backup")&&r("p",{class:"soft",children:"Listing and verifying backups requires the backup permission."}),
r("div",{role:"status",children:i&&i.status!=="failed"&&r("p",{class:f?"soft":"",children:i.text})}),[...new Set([a,i?.status==="failed"&&i.text])].filter(Boolean).
map(g=>r("p",{class:"error",role:"alert",children:g}))]})}function Vs(e,t){let n=a=>Math.abs(Date.parse(a)-t),o=null;for(let{from:a,until:s}of e){if(Date.parse(a)<t&&t<Date.parse(s))return new Date(t).toISOString();for(let i of[
a,s])(o===null||n(i)<=n(o))&&(o=i)}return o}function Gs({listing:e,selectedMs:t,selectTime:n}){let o=e.histories.find(({is_own:m})=>m)??e.histories.find(({id:m})=>m===e.default?.history),a=o?.ranges[0],s=o?.
ranges.at(-1);if(!o||!a||!s)return null;let i=Date.parse(a.from),l=Date.parse(s.until),c=Math.max(1,l-i),p=m=>Math.min(1,Math.max(0,(m-i)/c))*100,u=e.backups.filter(
m=>m.history===o.id&&!m.is_missing);return r("div",{"aria-hidden":"true",children:[r("div",{class:"timeline",onClick:m=>{let d=m.currentTarget.getBoundingClientRect(),
f=Math.round(i+(m.clientX-d.left)/d.width*c),g=Vs(o.ranges,f);g&&n(g)},children:[o.gaps.map(m=>{let d=Date.parse(m.from),f=Date.parse(m.until),g=`Not restorable\
 between ${de(d)} and ${de(f)}`;return r("span",{class:"gap",title:g,style:{left:`${p(d)}%`,right:`${100-p(f)}%`}})}),u.map(m=>r("i",{title:`Backup ${m.label}`,
style:{left:`${p(Date.parse(m.time))}%`}})),t!==void 0&&r("b",{style:{left:`${p(t)}%`}})]}),r("p",{class:"ends soft",children:[r("span",{children:de(i)}),r("spa\
n",{children:["Ticks are backups.",o.gaps.length>0&&" Hatched times cannot be restored."]}),r("span",{children:de(l)})]})]})}var Il="The restore either took effect completely or not at all. Check the data before you repeat it.",zs=({position:e,time:t})=>({at:e.replace(/\d+$/,n=>String(
Number(n)-1)),description:`before entry ${e}`,time:Date.parse(t)}),Qs=e=>({at:e,description:`at ${de(Date.parse(e))}`,time:Date.parse(e)}),Js=(e,t)=>`/quorlite/\
restore/tables?${new URLSearchParams({tables:t,at:e})}`,Ul=e=>new Date(e-new Date(e).getTimezoneOffset()*6e4).toISOString().slice(0,19);async function Ys(e,t,n,o){
try{return await xt(t,{method:e,signal:o},n)}catch(a){throw a instanceof Xt?new Error(`${a.message}
${e==="POST"&&a.isOutcomeUnknown?Il:"No changes were made."}`):a}}function Bl({plan:e,addTable:t}){return r(x,{children:[e.tables.map(n=>r("p",{children:[r("b",
{children:n.name}),[`insert ${D(n.rows_inserted,"row")}`,`update ${E(n.rows_updated)}`,`delete ${E(n.rows_deleted)}`,...n.schema_changes].join(", ")]})),e.foreign_key_violations.
map(({table:n,parent:o,rows:a})=>r("p",{class:"warn",children:["The restore leaves ",D(a,"row")," in ",n," without a parent row in ",o,"."]})),e.warnings.map(n=>r(
"p",{class:"warn",children:["Warning: ",n]})),e.notes.map(n=>r("p",{class:"soft",children:["Note: ",n]})),e.child_tables.map(n=>r("p",{children:["Child table ",
n.name," may need a restore too: ",D(n.rows_inserted,"row")," missing, ",E(n.rows_updated)," changed.",r("button",{class:"plain",onClick:()=>t(n.name),children:[
"Add ",n.name]})]}))]})}function Hl({restorePoint:e}){let[t,n]=_(""),[o,a]=_({}),s=O(null),i=O(!1),l=Js(e.at,t);ce(()=>(a({}),i.current&&p(),i.current=!1,()=>s.
current?.abort()),[l]);let c=g=>{i.current=!0,n(`${t}, ${g}`)},p=async()=>{let{signal:g}=s.current=new AbortController,v=b=>g.aborted||a(b);v({progress:"Reconst\
ructing the database\u2026"});try{v({plan:await Ys("GET",l,b=>v({progress:b}),g)})}catch(b){v({error:b.message})}},u=g=>{let v=g.tables.map(y=>y.name).join(", "),
b=Js(g.restore_point.at,t);X.value={title:`Restore ${v}?`,lines:[`This restores the state ${e.description}. All later changes to ${v} are lost.`,"The restore is\
 atomic. It runs no cascade and no trigger, so other tables are not affected."],request:{method:"POST",path:b},confirmLabel:"Restore",kind:"danger",permission:"\
load",run:async()=>{try{a({plan:await Ys("POST",b,y=>a({plan:g,progress:y})),isRestored:!0})}catch(y){throw a({plan:g}),y}Y(`Restored ${v} to the state ${e.description}\
.`),await se()}}},{progress:h,error:m,plan:d,isRestored:f}=o;return r("section",{class:"restore-point","aria-label":"Restore point",children:[r("h3",{children:[
"The database ",e.description]}),r("p",{children:[r("a",{class:"button",href:ue(`/db/backup?at=${encodeURIComponent(e.at)}`),download:"before.sqlite3",children:"\
Download database"}),r("span",{class:"soft",children:"or restore tables:"}),r("input",{"aria-label":"Tables",list:"past-tables",placeholder:"customers, orders",
value:t,onInput:g=>n(g.currentTarget.value)}),r("datalist",{id:"past-tables",children:(H.value?.tables??[]).filter(g=>g.type==="table").map(g=>r("option",{value:g.
name}))}),r("button",{class:"plain",disabled:!t.trim()||!!h,onClick:p,children:"Preview"}),k("load")&&r("button",{class:"plain",disabled:!d||f||!!h,onClick:()=>d&&
u(d),children:"Restore\u2026"})]}),r("div",{role:"status",children:[h&&r("p",{class:"soft",children:h}),!h&&!d&&!m&&r("p",{class:"soft",children:t.trim()?"Click\
 Preview to see what would change. A restore requires a preview of the same tables and time.":"To restore tables, enter their names and click Preview."}),d&&!k(
"load")&&r("p",{class:"soft",children:"Restoring tables requires the load permission."}),d&&r("p",{class:"soft",children:f?"The restore made these changes:":"Th\
e restore would make these changes:"}),d&&r(Bl,{plan:d,addTable:c})]}),m&&r("p",{class:"error",role:"alert",children:m})]})}function Xs({listing:e}){let[t,n]=_(
{status:"idle"}),[o,a]=_(""),[s,i]=_(""),[l,c]=_(null),p=O(null);L(()=>()=>p.current?.abort(),[]);let u=async()=>{p.current?.abort();let{signal:f}=p.current=new AbortController,
g=b=>f.aborted||n(b),v=new URLSearchParams({contains:o});s&&v.set("at",new Date(s).toISOString()),g({status:"running",progress:"Searching\u2026"});try{let b=await xt(
`/quorlite/archive?${v}&progress`,{signal:f},y=>g({status:"running",progress:y}));g({status:"done",result:b})}catch(b){g({status:"failed",error:b.message})}},h=f=>{
c(Qs(f)),i(Ul(Date.parse(f)))},m=t.status==="done"?t.result:null,d=m?.entries??[];return r("section",{class:"archive",children:[r("h2",{children:"Point-in-time \
recovery"}),e&&r(Gs,{listing:e,selectedMs:l?.time,selectTime:h}),r("form",{onSubmit:f=>{f.preventDefault(),u()},children:[r("label",{children:["Statements conta\
ining ",r("input",{placeholder:"DELETE FROM customers",value:o,onInput:f=>a(f.currentTarget.value)})]}),r("label",{children:["in the hour before ",r("input",{type:"\
datetime-local",step:"1",value:s,onInput:f=>i(f.currentTarget.value)})]}),r("button",{class:"plain",children:"Find"}),r("button",{type:"button",class:"plain",disabled:!s,
onClick:()=>c(Qs(new Date(s).toISOString())),children:"Use this time"})]}),t.status==="failed"&&r("p",{class:"error",role:"alert",children:t.error}),r("div",{role:"\
status",children:[t.status==="idle"&&r("p",{class:"soft",children:"Click the timeline to choose a time, or enter part of a statement and click Find."}),t.status===
"running"&&r("p",{class:"soft",children:t.progress}),m&&d.length===0&&r("p",{class:"soft",children:"No matching statements in that hour."})]}),m?.gaps.map(({message:f})=>r(
"p",{class:"warn",children:["Warning: ",f]})),d.length>0&&r("ol",{class:"entries",tabIndex:0,"aria-label":"Log entries, newest first",children:[d.toReversed().map(
f=>r("li",{children:[r("span",{class:"num",children:de(Date.parse(f.time))}),r("code",{children:[f.has_error&&r("b",{class:"failed",children:"Returned an error"}),
" ",f.text]}),r("button",{"aria-pressed":l?.at===zs(f).at,onClick:()=>c(zs(f)),children:"Before this\u2026"})]})),m?.has_more&&r("li",{class:"soft",children:"Th\
ere are older entries. Narrow the search or choose an earlier time."})]}),l&&r(Hl,{restorePoint:l})]})}async function Zs(e){let t=new Uint8Array(await e.slice(0,16).arrayBuffer());if(t.length===0)throw new Error("The file is empty.");let n=t[0]===31&&t[1]===139,o=new TextDecoder().
decode(n?await Fl(e):t);if(o.startsWith("PGDMP")||o.startsWith("toc.dat\0")||n&&o.startsWith(`--
-- PostgreSQL`))throw new Error("This is a PostgreSQL dump, which SQLite cannot load. To migrate the database, see docs/guides/postgresql.md.");if(n)throw new Error(
"This file is compressed with gzip. Decompress it first.");if(o==="SQLite format 3\0")return"SQLite file";if(t.includes(0))throw new Error("This is neither a SQ\
Lite file nor SQL text.");return"SQL text"}async function Fl(e){let t=e.stream().pipeThrough(new DecompressionStream("gzip")).getReader();try{let{value:n}=await t.
read();return await t.cancel(),n}catch{return}}var Ur=(e,t)=>e==="SQLite file"&&t===1?"/boot":"/db/load";function ea(e,t,n,o,a){return new Promise((s,i)=>{let l=new XMLHttpRequest;
l.open("POST",ue(n)),l.setRequestHeader("content-type",t==="SQLite file"?"application/octet-stream":"text/plain"),l.setRequestHeader("x-quorlite-console","1");for(let[
c,p]of Object.entries(lr()))l.setRequestHeader(c,p);l.upload.onprogress=({loaded:c,total:p})=>o({sent:c,total:p,isSent:!1}),l.upload.onload=()=>o({sent:e.size,total:e.
size,isSent:!0}),l.onerror=()=>i(new Error("The connection to the node was lost. Check whether the data was restored before you retry.")),l.onabort=()=>i(new Error(
"Upload canceled. The database was not changed.")),l.onload=()=>{let c=l.responseText.trim();if(l.status<200||l.status>299)return i(new Error(c||`The node retur\
ned HTTP ${l.status}.`));let p=Wl(c);return p?i(new Error(p)):s()},a.addEventListener("abort",()=>l.abort()),l.send(e)})}function Wl(e){if(!e)return;let{error:t,
results:n=[]}=JSON.parse(e);return t??n.find(o=>o.error)?.error}var Br=({name:e,severity:t})=>t==="critical"&&/^(backup|archive)_/.test(e);function Kl(e){if(!e&&gt.value)return{level:"",title:"This read replica has no backup\
 configuration.",text:"The voters manage automatic backups."};let t=A.value?.last_backup_time;if(!e)return{level:"",title:"Automatic backups are disabled.",text:`\
Start each node with -auto-backup FILE, and the leader will upload backups automatically. Set "continuous": true in that file to enable point-in-time recovery. \
Alternatively, run the command below from cron.${t?` The last backup was taken from this node at ${ot(Date.parse(t))}.`:""}`};let n=Fo(e.upload_destination??""),
o=e.upload_interval??"",a=`The leader uploads a backup to ${n} every ${J(Un(o))}.`,{archive:s}=e;if(s?.last_error)return{level:"warn",title:`The log archive is \
behind${s.recoverable_until?`: it ends at ${ot(Date.parse(s.recoverable_until))}`:""}.`,text:`${s.last_error}. ${a}`};if(s?.recoverable_until&&!e.last_error){let u=(Date.
now()-Date.parse(s.recoverable_until))/1e3;return{level:"",title:"Point-in-time recovery is available.",text:`You can restore to any time up to ${J(u)} ago. The\
 leader archives every write to ${n}.`}}let i=Date.parse(e.last_upload_time??"");if(e.last_error)return{level:"warn",title:`Backups need attention${i>0?`; the l\
ast successful backup was at ${ot(i)}`:""}.`,text:`${e.last_error}. ${a}`};if(!(i>0))return{level:"warn",title:"No backup has been reported yet.",text:a};let l=(Date.
now()-i)/1e3,c=(A.value?.store.raft?.applied_index??0)-Number(e.last_index??0),p=c>0?`${D(c,"log entry has","log entries have")} been written since the last bac\
kup.`:"Nothing has been written since the last backup.";return{level:e.overdue?"warn":"",title:`Backed up ${J(l)} ago.`,text:`${a} ${p}`}}function St({group:e,label:t,
description:n,onChange:o,...a}){return r("label",{class:"choice",children:[r("input",{...e?{type:"radio",name:e}:{type:"checkbox"},...a,onChange:s=>o(s.currentTarget.
checked)}),r("b",{children:t}),r("span",{children:n})]})}function jl({tables:e,setTables:t}){return r("fieldset",{class:"tables",children:[r("legend",{children:"\
Only these tables"}),(H.value?.tables??[]).filter(n=>n.type==="table").map(({name:n})=>r("label",{children:[r("input",{type:"checkbox",checked:e.includes(n),onChange:o=>t(
o.currentTarget.checked?[...e,n]:e.filter(a=>a!==n))})," ",n]}))]})}function Vl(){let[e,t]=_("sqlite3"),[n,o]=_({vacuum:!1,deleteMode:!1,gzip:!1,local:!1}),[a,s]=_(
[]),i=d=>({checked:n[d],onChange:f=>o({...n,[d]:f})}),l=(nt.value?.get("quorlite_database_bytes")??0)+(nt.value?.get("quorlite_wal_bytes")??0),c=[n.vacuum?"vacu\
um":n.deleteMode&&"fmt=delete"],p=["fmt=sql",a.length>0&&`tables=${a.map(encodeURIComponent).join()}`],u=[...e==="sql"?p:c,n.gzip&&"compress",n.local&&"noleader"].
filter(Boolean),h=`backup.${e}${n.gzip?".gz":""}`,m=`/db/backup${u.length?`?${u.join("&")}`:""}`;return r("section",{children:[r("h2",{children:"Download"}),r(St,
{group:"format",label:"SQLite file",description:l?`${te(l)} on disk`:"",checked:e==="sqlite3",onChange:()=>t("sqlite3")}),r(St,{group:"format",label:"SQL text",
description:a.length>0?`only ${D(a.length,"table")}`:"all tables",checked:e==="sql",onChange:()=>t("sql")}),r("details",{children:[r("summary",{children:"More o\
ptions"}),e==="sql"?r(jl,{tables:a,setTables:s}):r(x,{children:[r(St,{label:"Vacuum",description:"smaller; needs disk space for a second copy on the node",...i(
"vacuum")}),r(St,{label:"DELETE journal mode",description:"can be opened from a read-only directory",...i("deleteMode"),checked:n.deleteMode||n.vacuum,disabled:n.
vacuum})]}),r(St,{label:"gzip",description:"decompress the file before you restore it",...i("gzip")}),r(St,{label:"From this node",description:"bypasses the lea\
der; may be missing the latest writes",...i("local")})]}),r("p",{children:r("a",{class:"button",href:ue(m),download:h,children:"Download"})})]})}function Gl({upload:e,
cancel:t}){let{file:n,kind:o,startedAt:a,progress:s}=e,i=(Date.now()-a)/1e3,l=s.sent>0?i*(s.total-s.sent)/s.sent:0;return r("div",{class:"upload",role:"status",
children:[r("p",{children:[r("b",{children:n.name})," ",r("span",{class:"soft",children:o})]}),r("progress",{max:s.total||1,value:s.sent,"aria-label":"Upload pr\
ogress"}),r("p",{class:"num soft",children:[s.isSent?`Uploaded ${te(s.total)}. Validating\u2026`:`${te(s.sent)} of ${te(s.total)}, about ${J(l)} left`,!s.isSent&&
r("button",{onClick:t,children:"Cancel"})]})]})}function zl(){let[e,t]=_(null),[n,o]=_(""),[a,s]=_(!1),i=O(null),l=O(null),c=U.value.length,p=async(m,d)=>{let f=Date.
now();l.current=new AbortController;let g=v=>t({file:m,kind:d,startedAt:f,progress:v});g({sent:0,total:m.size,isSent:!1});try{await ea(m,d,Ur(d,c),g,l.current.signal),
Y(d==="SQL text"?`Executed ${m.name}.`:`Restored the database from ${m.name}.`),location.hash="data"}catch(v){o(v.message)}t(null)},u=async m=>{if(o(""),!!m)try{
let d=await Zs(m),f=c===1?"this node":c?`all ${c} nodes`:"all nodes";X.value={title:d==="SQL text"?`Run ${m.name}?`:`Replace the database with ${m.name}?`,lines:[
d==="SQL text"?`The script runs atomically on ${f}. The tables that it creates must not exist yet.`:`All current data will be overwritten on ${f}.`,...d==="SQLi\
te file"?["If there is a -wal or -journal file next to this file, upload a copy made with the .backup command of sqlite3 instead."]:[],r(x,{children:[r("a",{href:ue(
"/db/backup"),download:"before.sqlite3",children:"Download a backup of the current data"})," ","first."]})],request:{method:"POST",path:Ur(d,c),body:`@${m.name}`},
confirmLabel:d==="SQL text"?"Run script":"Replace",kind:"danger",permission:"load",run:async()=>{p(m,d)}}}catch(d){o(d.message)}};return r("section",{children:[
r("h2",{children:"Restore from a file"}),e?r(Gl,{upload:e,cancel:()=>l.current?.abort()}):r("div",{class:`upload drop ${a?"over":""}`,onDragOver:m=>(m.preventDefault(),
s(!0)),onDragLeave:()=>s(!1),onDrop:m=>{m.preventDefault(),s(!1),u(m.dataTransfer?.files[0])},children:[r("p",{children:[r("span",{class:"soft",children:"Drop a\
 SQLite file or SQL text here."}),r("button",{class:"plain",onClick:()=>i.current?.click(),children:"Choose a file\u2026"})]}),r("input",{ref:i,type:"file",hidden:!0,
"aria-label":"File to load",onChange:m=>{u(m.currentTarget.files?.[0]),m.currentTarget.value=""}})]}),n&&r("p",{class:"error",role:"alert",children:n}),r("p",{class:"\
soft",children:["Nothing changes until the file is fully uploaded and validated. It then replaces the database on ",c===1?"this node":c?`all ${E(c)} nodes`:"all\
 nodes","."]})]})}function ta(){let[e,t]=_(null);L(()=>{se()},[]);let n=Mr(We.value.filter(Br))??Kl(A.value?.auto_backups),o=A.value!==null&&!A.value.auto_backups,
a=U.value.find(i=>i.voter&&i.reachable),s=`quorlite backup download backup.sqlite3 --host ${ue("/").slice(0,-1)}`;return r("section",{class:"page backup",children:[
r("div",{class:`headline ${n.level}`,children:r("div",{role:"status",children:[r("h1",{children:A.value?n.title:"Backup"}),r("p",{children:A.value&&n.text}),r(Ir,
{health:n}),o&&gt.value&&a&&r("p",{children:r("a",{href:we(a,"#backup"),children:["Open this page on ",a.id]})}),o&&!gt.value&&r("p",{class:"command",children:[
r("code",{children:s}),r("button",{onClick:()=>j(s),children:"Copy"})]})]})}),!N.value&&A.value?.auto_backups&&r(js,{listing:e,setListing:t}),!N.value&&A.value?.
auto_backups&&k("backup")&&r(Xs,{listing:e}),!N.value&&r("div",{class:"pair",children:[k("backup")?r(Vl,{}):r("p",{class:"soft",children:"Downloading backups re\
quires the backup permission."}),k("load")?r(zl,{}):r("p",{class:"soft",children:"Restoring the database requires the load permission."})]})]})}var en=200,xe=w({}),Ql=e=>["rowid","_rowid_","oid"].find(t=>e.columns.every(n=>n.name.toLowerCase()!==t))??"rowid";function kt(e){if(e.type!=="table")return[];let t=fr(
e),n=t.map(s=>e.columns.find(i=>i.name===s));return n.length===1&&n[0]?.type==="integer"||e.withoutRowid||t.length>0&&n.every(s=>s?.notNull)?t.map(Z):[Ql(e)]}function tn(e,t){
return typeof e=="string"&&/^x'([0-9a-f]{2})*'$/i.test(e)?Ve(e):e instanceof pe&&!Number.isFinite(Number(e))?e.text:(t.push(e),"?")}async function na(e,t,n,o){let a=kt(
e),s=e.columns.map(b=>Z(b.name)),i=n?.direction==="newer",l=[],c=t.trim()?[`(${t}
)`]:[],p=b=>b.length===1?b[0]:`(${b.join(", ")})`;n&&a.length&&c.push(`${p(a)} ${i?">":"<"} ${p(n.key.map(b=>tn(b,l)))}`);let u=a.length?` ORDER BY ${a.map(b=>`${b}\
 ${i?"ASC":"DESC"}`).join(", ")}`:"",h=c.length?` WHERE ${c.join(" AND ")}`:"",m=`SELECT ${[...a,...s].join(", ")} FROM ${Z(e.name)}${h}${u} LIMIT ${en+1}`,[d]=await lt(
[{sql:m,values:l}],`&level=${o}`),f=(d?.rows??[]).map(b=>({key:b.slice(0,a.length),cells:b.slice(a.length)})),g=f.length>en,v=f.slice(0,en);return i&&v.reverse(),
{rows:v,hasNewer:i?g:n!==null,hasOlder:a.length>0&&(i||g)}}async function Tt(e,t="",n=""){let o=t.trim()?` WHERE (${t}
)`:"",a=`&level=none${n&&`&db_timeout=${n}`}`,i=(await lt([{sql:`SELECT count(*) FROM ${Z(e.name)}${o}`}],a).catch(()=>[]))[0]?.rows[0]?.[0]??null;return Pe(i)?
Number(i):null}var Se=w(new Map),Hr=(e,t)=>JSON.stringify([e.name,...t.key.map(n=>`${typeof n} ${_e(n)}`)]),Ct=(e,t)=>Se.value.get(Hr(e,t)),jn=e=>[...Se.value.values()].filter(
t=>t.table.name===e.name);function ra(e){let t=new Map(Se.value),n=Hr(e.table,e.row);e.isDeleted||e.changes.size>0?t.set(n,e):t.delete(n),Se.value=t}function Fr(e,t,n,o){
let a=Ct(e,t),s=new Map(a?.changes);Ve(o)===Ve(t.cells[n]??null)?s.delete(n):s.set(n,o),ra({table:e,row:t,changes:s,isDeleted:!1})}function oa(e,t){ra({table:e,
row:t,changes:new Map,isDeleted:!Ct(e,t)?.isDeleted})}function Wr(e){let t=new Map(Se.value);for(let n of e)t.delete(Hr(n.table,n.row));Se.value=t}function Kr(e,t,n){
let o=Ct(e,t)?.changes;return o?.has(n)?o.get(n)??null:t.cells[n]??null}function sa({table:e,row:t,changes:n,isDeleted:o},a=tn){let s=[],i=g=>Z(e.columns[g]?.name??
""),l=[...n].map(([g,v])=>`${i(g)} = ${a(v,s)}`),c=kt(e),p=c.map((g,v)=>`${g} = ${a(t.key[v]??null,s)}`),m=(o||!e.columns.some(g=>g.key>0)||c.some(g=>/^(_?rowid_?|oid)$/.
test(g))?e.columns.map((g,v)=>v):[...n.keys()]).filter(g=>!c.includes(i(g))).map(g=>`${i(g)} IS ${a(t.cells[g]??null,s)}`),d=[...p,...m].join(" AND ");return{sql:o?
`DELETE FROM ${Z(e.name)} WHERE ${d}`:`UPDATE ${Z(e.name)} SET ${l.join(", ")} WHERE ${d}`,values:s}}var jr=e=>sa(e,Ve).sql,Kn={text:"",key:""};async function aa(e){
let t=e.map(i=>sa(i)),n=e.map(jr).join(";");Kn.text!==n&&(Kn={text:n,key:je()});let o=await qe("/db/execute",t,()=>!0,{headers:{"idempotency-key":Kn.key}});if(o.
code==="outcome_unknown")throw new Error("The outcome of this write is unknown. It is safe to save again: the changes will not be applied twice.");let a=o.error??
o.results.find(i=>i.error)?.error;if(Kn={text:"",key:""},a)throw new Error(`${a}
No changes were saved.`);let s=e.filter((i,l)=>!o.results[l]?.rows_affected);return Wr(e),{index:o.index,savedCount:e.length-s.length,conflicts:s}}addEventListener(
"beforeunload",e=>{Se.value.size>0&&e.preventDefault()});var Gn=new Set([""]);function ke(e,t=""){return Gn.add(t),`#data/${encodeURIComponent(e)}${t&&`/${encodeURIComponent(t)}`}`}var ia=2,Vn=104,Jl=[8,175];function la({
slot:e,isAbove:t,related:n,isCentered:o}){let a=o?92:Jl[e]??0,s=a+Vn/2+.5,i=o?s:e===0?116.5:171.5,[l,c,p]=t?[30,51,70]:[141,117,100],u=e===1&&!o,h=m=>m.length>14?
`${m.slice(0,13)}\u2026`:m;return r("a",{href:ke(n.table),children:[r("path",{d:`M${s} ${l}V${c}H${i}V${p}`}),r("circle",{cx:t?s:i,cy:t?30.5:100.5,r:"3"}),r("re\
ct",{x:a+.5,y:t?.5:141.5,width:Vn,height:"26",rx:"3"}),r("text",{x:a+Vn/2,y:t?18:159,"text-anchor":"middle",children:h(n.table)}),r("text",{class:"on",x:u?s-4:s+
4,y:t?46:134,"text-anchor":u?"end":"start",children:h(n.on)})]})}function Yl({table:e}){let t=e.foreignKeys.map(i=>({table:i.table,on:i.from.join(", ")})),n=i=>i.
table.toLowerCase()===e.name.toLowerCase(),o=(H.value?.tables??[]).flatMap(i=>i===e?[]:i.foreignKeys.filter(n).map(l=>({table:i.name,on:l.from.join(", ")})));if(t.
length+o.length===0)return r("p",{class:"soft first",children:"None."});if(t.length>ia||o.length>ia)return r("ul",{class:"columns two",children:[t.map(i=>r("li",
{children:[r("b",{children:i.on}),r("span",{children:["\u2192 ",r("a",{href:ke(i.table),children:i.table})]})]})),o.map(i=>r("li",{children:[r("b",{children:r("\
a",{href:ke(i.table),children:i.table})}),r("span",{children:[i.on," \u2192 this table"]})]}))]});let[a,s]=[t.length?0:62,(o.length?168:98)-(t.length?0:62)];return r(
"svg",{class:"relations",viewBox:`0 ${a} 288 ${s}`,role:"group","aria-label":`Tables related to ${e.name}`,children:[t.map((i,l)=>r(la,{slot:l,isAbove:!0,related:i,
isCentered:t.length===1})),o.map((i,l)=>r(la,{slot:l,isAbove:!1,related:i,isCentered:o.length===1})),r("g",{class:"here",children:[r("rect",{x:"92.5",y:"70.5",width:Vn,
height:"26",rx:"3"}),r("text",{x:"144",y:"88","text-anchor":"middle",children:e.name.length>14?`${e.name.slice(0,13)}\u2026`:e.name})]})]})}function ca({table:e}){
let[t,n]=_(!1),o=s=>{let i=e.columns.find(u=>u.name===s),l=e.foreignKeys.find(u=>u.from.includes(s)),c=e.indexes.some(u=>u.unique&&!u.isExplicit&&u.columns.length===
1&&u.columns[0]===s&&!i?.key);return[...[i?.key&&"primary key",i?.notNull&&!i.key&&"not null",c&&"unique",i?.generated&&"generated",i?.default&&`default ${i.default}`].
filter(Boolean),l&&`\u2192 ${l.table}`].filter(Boolean).join(", ")},a=e.indexes.filter(s=>s.isExplicit);return r("aside",{class:"structure","aria-label":`Struct\
ure of ${e.name}`,tabIndex:0,children:[r("h2",{children:"Foreign keys"}),r(Yl,{table:e}),r("h2",{children:"Columns"}),r("ul",{class:"columns",children:e.columns.
map(s=>r("li",{children:[r("b",{title:s.name,children:s.name}),r("span",{children:s.type}),r("span",{title:o(s.name),children:o(s.name)})]}))}),a.length>0&&r("h\
2",{children:"Indexes"}),r("ul",{class:"columns two",children:a.map(s=>r("li",{children:[r("b",{title:s.name,children:s.name}),r("span",{children:[s.columns.join(
", "),s.unique&&", unique"]})]}))}),e.triggers.length>0&&r("h2",{children:"Triggers"}),r("ul",{class:"columns two",children:e.triggers.map(s=>r("li",{children:[
r("b",{title:s.name,children:s.name}),r("span",{title:s.sql,children:/\b(before|after|instead\s+of)\s+(insert|delete|update)(\s+of\s+[^\s,]+)?/i.exec(s.sql)?.[0].
toLowerCase()??""})]}))}),r("p",{children:r("button",{class:"link","aria-expanded":t,onClick:()=>n(!t),children:["CREATE ",e.type==="view"?"VIEW":"TABLE"]})}),t&&
r(x,{children:[r("pre",{class:"create",children:e.sql}),r("button",{class:"plain",onClick:()=>j(e.sql),children:"Copy"})]})]})}function ua(e,t){let n=new Set,o=new Set,a=new Set([e.name]);for(let i of a)for(let l of t)for(let c of l.foreignKeys)c.table.toLowerCase()===i.toLowerCase()&&(c.
onDelete==="CASCADE"?(n.add(l.name),a.add(l.name)):(c.onDelete==="SET NULL"||c.onDelete==="SET DEFAULT")&&o.add(l.name));let s=[];return n.size>0&&s.push(`delet\
es all related rows in ${ve([...n])}`),o.size>0&&s.push(`resets the references in ${ve([...o])}`),s.length>0?`The delete cascades: it also ${s.join(", and ")}.`:
""}var Xl=e=>e.default!==null?e.default:e.key&&e.type==="integer"?"auto":e.notNull?"":"NULL";function da({table:e,close:t}){let[n,o]=_({}),[a,s]=_(""),i=O(je()),l=e.
columns.filter(p=>!p.generated),c=async()=>{let p=l.filter(d=>n[d.name]),u=[],h=p.map(d=>{let f=n[d.name]??"";return tn(/char|clob|text/.test(d.type)?f:vt(f),u)}),
m=p.length?`(${p.map(d=>Z(d.name)).join(", ")}) VALUES (${h.join(", ")})`:"DEFAULT VALUES";try{let d=await qe("/db/execute",[{sql:`INSERT INTO ${Z(e.name)} ${m}`,
values:u}],()=>!0,{headers:{"idempotency-key":i.current}});d.code!=="outcome_unknown"&&(i.current=je());let f=d.error??d.results[0]?.error;if(f)throw new Error(
f);Y(`1 row inserted at log index ${E(d.index)}.`),t(!0)}catch(d){s(d.message)}};return r($e,{label:`Insert a row into ${e.name}`,class:"insert",onClose:()=>t(!1),
children:[r("h2",{children:["Insert a row into ",e.name]}),r("form",{onSubmit:p=>(p.preventDefault(),void c()),children:[r("div",{class:"fields",children:l.map(
(p,u)=>r("label",{children:[r("code",{children:p.name}),r("span",{class:"faint",children:p.type}),r("input",{autofocus:u===0,value:n[p.name]??"",placeholder:Xl(
p),autocomplete:"off",spellcheck:!1,onInput:h=>{o({...n,[p.name]:h.currentTarget.value}),i.current=je()}})]}))}),a&&r("p",{class:"error",role:"alert",children:a}),
r("button",{type:"button",class:"plain",onClick:()=>t(!1),children:"Cancel"}),r("button",{class:"write",children:"Insert row"})]})]})}var Zl={rows:[],hasNewer:!1,hasOlder:!1},ec=64*1024,tc=(e,t,n,o)=>{let a=e.columns[t]?.type??"";return(/char|clob|text/.test(a)||a===""&&typeof o=="string")&&!(o instanceof
Uint8Array)?n:vt(n)};function pa(e,t,n){let o=`DROP ${e.toUpperCase()} ${Z(t)}`,a=st([it(),{sql:o}]);X.value={title:`Drop ${e} ${t}?`,lines:[e==="table"?`The ta\
ble and ${n?`its ${D(n,"row")}`:"all its rows"} will be deleted on every node.`:"No rows are deleted.",...e==="table"?Pn():[],"You can get it back only by resto\
ring a backup."],request:{method:"POST",path:"/db/execute",type:"application/json",body:a},confirmLabel:`Drop ${e}`,kind:"danger",requiredText:e==="table"?t:void 0,
permission:"execute",run:async()=>{let s=await qe("/db/execute",[{sql:o}],()=>!0),i=s.error??s.results[0]?.error;if(i)throw new Error(i);Y(`Dropped ${t}.`),e!==
"index"&&(location.hash="data"),await se()}}}function nc({grid:e,editing:t,onDone:n}){let o=O(null),a=e.cellBox(t.row,t.column);if(ce(()=>o.current?.select(),[]),
!a)return null;let s=i=>{i.stopPropagation(),i.key==="Escape"&&n(null),i.key==="Enter"&&!i.isComposing&&n(o.current?.value??"")};return r("input",{ref:o,class:"\
cell-field mono","aria-label":"New value",style:{left:`${a.left}px`,top:`${a.top}px`,width:`${Math.max(120,a.width)}px`},defaultValue:t.text,spellcheck:!1,onKeyDown:s,
onBlur:i=>n(i.currentTarget.value===t.text?null:i.currentTarget.value)})}function rc({table:e,onSaved:t}){let[n,o]=_({busy:!1,error:""}),a=jn(e),s=pn(async()=>{
o({busy:!0,error:""});try{let h=await aa(jn(e));o({busy:!1,error:""}),h.savedCount&&Y(`${D(h.savedCount,"row")} changed at log index ${E(h.index)}.`),t(h.conflicts)}catch(h){
o({busy:!1,error:h.message})}},[e,t]);if(L(()=>{let h=m=>{(m.ctrlKey||m.metaKey)&&m.key==="Enter"&&jn(e).length&&!document.querySelector("dialog[open]")&&s()};return addEventListener(
"keydown",h),()=>removeEventListener("keydown",h)},[s]),a.length===0)return null;let i=a.reduce((h,m)=>h+m.changes.size,0),l=a.filter(h=>h.isDeleted).length,c=[
i>0&&`${D(i,"cell")} changed`,l>0&&`${D(l,"row")} deleted`].filter(Boolean).join(", "),p=l>0&&at.value?ua(e,H.value?.tables??[]):"",u=rt.value||N.value!==null;return r(
"section",{class:"pending","aria-label":"Unsaved changes",children:[r("header",{children:[r("b",{children:[c," (unsaved)"]}),r("span",{class:"grow"}),r("button",
{onClick:()=>Wr(a),children:"Discard"}),r("button",{class:"write",disabled:n.busy||u,onClick:s,children:[n.busy?"Saving\u2026":`Save ${D(a.length,"row")}`," ",r(
"kbd",{children:"Ctrl \u21B5"})]})]}),p&&r("p",{class:"warning",role:"status",children:p}),r("pre",{tabIndex:0,children:ns(a.map(h=>`${jr(h)};`).join(`
`)).map((h,m)=>m%2===0?h:h.startsWith("'")?r("i",{children:h}):r("b",{children:h}))}),n.error&&r("p",{class:"error",role:"alert",children:n.error}),r("p",{children:u?
"Saving requires a reachable leader. Your changes are kept in this tab.":"If another client has changed a row, the console reports the conflict and does not ove\
rwrite the row."})]})}function oc({table:e,onInserted:t,filter:n}){let[o,a]=_(!1),s=xe.value[e.name],i=k("execute"),l=e.type==="view"?"view":"table",c=[{name:"C\
opy CREATE statement",run:()=>{j(e.sql)}},...i?e.indexes.filter(u=>u.isExplicit).map(u=>({name:`Drop index ${u.name}\u2026`,red:!0,run:()=>pa("index",u.name,null)})):
[],...i?[{name:`Drop ${l}\u2026`,red:!0,run:()=>pa(l,e.name,s)}]:[]],p=()=>wt(`SELECT ${e.columns.map(u=>Z(u.name)).join(", ")}
FROM ${Z(e.name)}${n?`
WHERE ${n}`:""}
LIMIT 100;`);return r("header",{children:[r("h1",{children:e.name}),r("select",{class:"narrow","aria-label":"Table",value:e.name,onChange:u=>location.hash=ke(u.
currentTarget.value),children:H.value?.tables.map(u=>r("option",{children:u.name}))}),r("span",{class:"soft",children:typeof s=="number"?D(s,"row"):e.type==="ta\
ble"?"":`${e.type}, read-only`}),r("span",{class:"grow"}),i&&e.type==="table"&&r(Rn,{}),i&&e.type==="table"&&r("button",{class:"plain",onClick:()=>a(!0),children:"\
Insert row"}),r("button",{class:"plain",onClick:p,children:"Query\u2026"}),r(Ie,{label:`Actions for ${e.name}`,class:"icon",actions:()=>c,children:r(Ln,{})}),o&&
r(da,{table:e,close:u=>{a(!1),u&&t()}})]})}function ma({table:e,filter:t}){let[n,o]=_(null),[a,s]=_(null),[i,l]=_(1),[c,p]=_(""),[u,h]=_(null),[m,d]=_(null),[f,
g]=_(0),v=O(null),b=k("execute")&&kt(e).length>0,y=pn(async S=>{let T=rt.value?"none":"weak";try{o(await na(e,t,S,T)),p("")}catch(W){p(W.message)}},[e,t]);L(()=>{
y(a)},[a,y]),L(()=>{t&&Tt(e,t,"1s").then(d)},[e,t]);let M=pn((S=[])=>{let T=S.map(W=>W.row.key.map(_e).join(", "));T.length&&Y(`Row ${T.join("; ")} was changed \
by another client and was not overwritten.`),y(a),Tt(e,"","200ms").then(W=>xe.value={...xe.value,[e.name]:W})},[y,a,e]),P=S=>{let T=S==="older"?n?.rows.at(-1):n?.
rows[0];T&&(l(Math.max(1,S==="older"?i+(n?.rows.length??0):i-en)),s({key:T.key,direction:S}))},{rows:q}=n??Zl,Te=t?m:xe.value[e.name],C=kt(e),B={columns:e.columns.
map(S=>S.name),numbered:!1,label:`Rows of ${e.name}`,value:(S,T)=>{let W=q[S];return W?Kr(e,W,T):null},mark:(S,T)=>{let W=q[S]&&Ct(e,q[S]);return W?T<0?`changed\
 ${W.isDeleted?"removed":""}`:W.changes.has(T)?"edited":"":""},link:(S,T)=>{let W=e.columns[T]?.name??"",nn=e.foreignKeys.find(Qr=>Qr.from.length===1&&Qr.from[0]===
W);return nn&&ke(nn.table,`${nn.to[0]??"rowid"} = ${Ve(q[S]?.cells[T]??null)}`)},selected:g,open:(S,T)=>{let W=q[S]?.cells[T];!(!b||e.columns[T]?.generated||W instanceof
Uint8Array&&W.length>ec)&&q[S]&&h({row:S,column:T,text:_e(Kr(e,q[S],T))})},clear:(S,T)=>b&&q[S]&&Fr(e,q[S],T,null)},Ue=S=>{let T=u&&q[u.row];T&&S!==null&&Fr(e,T,
u.column,tc(e,u.column,S,T.cells[u.column]??null)),h(null),v.current?.element.focus()},re=q[f],Me=i+q.length-1;return r("div",{class:"table",children:[r(oc,{table:e,
filter:t,onInserted:M}),r("form",{class:"where",onSubmit:S=>(S.preventDefault(),location.hash=ke(e.name,new FormData(S.currentTarget).get("filter"))),children:[
r("code",{children:"WHERE"}),r("input",{class:"mono",name:"filter","data-search":!0,defaultValue:t,placeholder:`${e.columns[1]?.name??e.columns[0]?.name} = \u2026`,
"aria-label":"Filter",autocomplete:"off",spellcheck:!1})]}),c&&!N.value&&r("p",{class:"error",role:"alert",children:c}),n&&q.length===0&&!c?r("p",{class:"result\
-body empty",children:t?"No matching rows.":"No rows yet."}):n?r(Mn,{source:n,rows:q.length,version:Se.value,options:B,grid:S=>v.current=S}):r("p",{class:"resul\
t-body empty soft delayed",children:c?"":"Loading\u2026"}),u&&v.current&&r(nc,{grid:v.current,editing:u,onDone:Ue}),r("div",{class:"foot",children:[r("span",{role:"\
status",children:q.length>0&&`${E(i)}\u2013${E(Me)}${typeof Te=="number"?` of ${E(Te)}`:""}${C.length?`, sorted by ${C.join(", ")} descending`:""}`}),r("span",{
class:"grow"}),b&&re&&r("button",{onClick:()=>oa(e,re),children:[Ct(e,re)?.isDeleted?"Keep":"Delete"," row ",re.key.map(_e).join(", ").slice(0,40)]}),r("button",
{disabled:!n?.hasNewer,onClick:()=>P("newer"),children:"\u2039 Newer"}),r("button",{disabled:!n?.hasOlder,onClick:()=>P("older"),children:"Older \u203A"})]}),r(
rc,{table:e,onSaved:M})]})}var sc="200ms";async function ac({tables:e}){for(let t of e){if(H.value?.tables!==e||document.hidden||N.value)return;t.type==="table"&&(xe.value={...xe.value,[t.
name]:await Tt(t,"",sc)})}}function ic({table:e}){let t=xe.value[e.name];if(t===void 0)return null;if(t!==null)return r("span",{children:E(t)});let n=async()=>{
xe.value={...xe.value,[e.name]:await Tt(e)}};return r("button",{class:"count","aria-label":`Count the rows of ${e.name}`,onClick:n,children:"?"})}function lc({tables:e,
selected:t}){let[n,o]=_(""),a=e.filter(c=>c.name.toLowerCase().includes(n.toLowerCase())),s=new Set([...Se.value.values()].map(c=>c.table.name)),i=c=>r("li",{children:[
r("a",{href:ke(c.name),"aria-current":c===t?"true":void 0,class:s.has(c.name)?"edited":"",title:c.name,children:c.name}),r(ic,{table:c})]}),l=a.filter(c=>c.type===
"view");return r("nav",{class:"list","aria-label":"Tables",children:[r("input",{type:"search","data-search":!0,placeholder:"Find a table","aria-label":"Find a t\
able",value:n,onInput:c=>o(c.currentTarget.value),onKeyDown:c=>c.key==="Enter"&&a[0]&&(location.hash=ke(a[0].name))}),r("ul",{children:a.filter(c=>c.type!=="vie\
w").map(i)}),l.length>0&&r("h2",{children:"Views"}),r("ul",{children:l.map(i)})]})}function cc({table:e,filter:t}){let[n,o]=_(Gn.has(t));if(n)return r(ma,{table:e,
filter:t});let a=()=>location.replace(ke(e.name));return r("div",{class:"table",children:r($e,{label:"Run the filter from this link?",onClose:a,children:[r("h2",
{children:"Run the filter from this link?"}),r("p",{children:r("code",{children:["WHERE ",t]})}),r("form",{children:[r("button",{type:"button",class:"plain",onClick:a,
autofocus:!0,children:"Cancel"}),r("button",{type:"button",class:"main",onClick:()=>{Gn.add(t),o(!0)},children:"Run filter"})]})]})})}var uc=`CREATE TABLE pet (\

  id INTEGER PRIMARY KEY,
  name TEXT NOT NULL,
  weight REAL
);`;function fa({rest:e}){L(()=>{se().then(()=>H.value&&ac(H.value))},[]);let[t="",n=""]=e,o=H.value;if(!o)return r("section",{class:"page empty soft delayed",children:N.
value?"":$n.value||"Loading\u2026"});if(o.tables.length===0)return r("section",{class:"page empty",children:["No tables yet. ",k("execute")&&r("button",{class:"\
link",onClick:()=>wt(uc),children:"Create one"})]});let a=o.tables.find(s=>s.name===t)??(t?void 0:o.tables[0]);return r("section",{class:"page data",children:[r(
lc,{tables:o.tables,selected:a}),a?r(cc,{table:a,filter:n},`${a.name}/${n}`):r("p",{class:"empty",children:["Table ",t," does not exist."]}),a&&r(ca,{table:a},a.
name)]})}var le=w("");function Vr(){let e=document.documentElement,t=e.dataset.theme==="dark"?"light":"dark";e.dataset.theme=t,localStorage.setItem("theme",t)}var Et=(e,t)=>({
name:e,kind:"page",keys:`G ${t}`,go:()=>location.hash=e.toLowerCase()});function dc(){let e=H.value?.tables??[],t=U.value.filter(n=>n.id!==R.value&&n.api_addr);
return[Et("Cluster","C"),Et("Query","Q"),Et("Data","D"),Et("Statements","S"),Et("Events","E"),Et("Backup","B"),...e.map(({name:n,type:o})=>({name:n,kind:o,go:()=>location.
hash=`data/${encodeURIComponent(n)}`})),...t.map(n=>({name:n.id,kind:"node",go:()=>location.assign(we(n))})),...k("snapshot")?[{name:"Check consistency\u2026",kind:"\
action",go:Bn},{name:"Compact log\u2026",kind:"action",go:Hn}]:[],{name:"Toggle theme",kind:"action",go:Vr},{name:"Keyboard shortcuts",kind:"action",keys:"?",go:()=>le.
value="shortcuts"}]}function ha(){return le.value==="palette"?r(pc,{}):null}function pc(){let[e,t]=_(""),[n,o]=_(0),a=dc().filter(({name:l})=>l.toLowerCase().includes(
e.toLowerCase())).slice(0,9),s=l=>{le.value="",l?.go()},i=l=>{let c={ArrowDown:1,ArrowUp:-1}[l.key];c&&(l.preventDefault(),o((n+c+a.length)%Math.max(1,a.length))),
l.key==="Enter"&&(l.preventDefault(),s(a[n]))};return r($e,{label:"Go to",class:"finder",onClose:()=>le.value="",children:[r("input",{class:"find-field",placeholder:"\
Search pages, tables, nodes and actions","aria-label":"Go to",role:"combobox","aria-expanded":"true","aria-controls":"found","aria-activedescendant":a[n]?`found\
-${n}`:void 0,autofocus:!0,value:e,onInput:l=>{t(l.currentTarget.value),o(0)},onKeyDown:i}),r("ul",{class:"found",id:"found",role:"listbox","aria-label":"Matche\
s",children:a.map((l,c)=>r("li",{id:`found-${c}`,role:"option","aria-selected":c===n,onClick:()=>s(l),children:[l.name,r("span",{children:l.kind}),l.keys&&r("kb\
d",{children:l.keys})]}))})]})}var mc=[["G then C, Q, D, S, E, B","Cluster, Query, Data, Statements, Events, Backup"],["Ctrl K","go to a page, table, node or ac\
tion"],["/","focus the search or filter field"],["Ctrl \u21B5","run the statement, or save edits"],["Ctrl \u21E7 \u21B5","run all statements"],["\u2191 in an empty e\
ditor","recall previous queries"],["arrows, Home, End","move in a table"],["\u21B5","edit a cell, or show its full value"],["Del","set a cell to NULL"],["Ctrl C",
"copy a cell"],["Esc","close a dialog, or leave the table"]];function ga(){return le.value!=="shortcuts"?null:r($e,{label:"Keyboard shortcuts",onClose:()=>le.value=
"",children:[r("h2",{children:"Keyboard shortcuts"}),r("p",{class:"soft",children:"Ctrl is \u2318 on a Mac."}),r("dl",{class:"keys",children:mc.map(([e,t])=>r("\
div",{children:[r("dt",{children:r("kbd",{children:e})}),r("dd",{children:t})]}))}),r("form",{onSubmit:e=>(e.preventDefault(),le.value=""),children:r("button",{
class:"plain",autofocus:!0,children:"Close"})})]})}var fc={c:"cluster",q:"query",d:"data",s:"statements",e:"events",b:"backup"},hc=e=>{let t=e.composedPath()[0];return t instanceof HTMLElement&&(t.matches("input\
, textarea, select")||t.isContentEditable)};function ba(){let e="";addEventListener("keydown",t=>{if((t.ctrlKey||t.metaKey)&&t.key.toLowerCase()==="k"){t.preventDefault(),
le.value=le.value==="palette"?"":"palette";return}if(hc(t)||t.ctrlKey||t.metaKey||t.altKey||document.querySelector("dialog[open]"))return;let n=fc[t.key];if(e===
"g"&&n)location.hash=n;else if(t.key==="?")le.value="shortcuts";else if(t.key==="/"){let o=document.querySelector("main [data-search]");o&&t.preventDefault(),o?.
focus()}e=t.key})}var Gr={cluster:Ks,query:Ps,data:fa,statements:Ns,events:Ko,backup:ta},va=w(location.hash.slice(1));addEventListener("hashchange",()=>va.value=location.hash.slice(
1));function gc(){let[e="",...t]=va.value.split("/"),n=Ee.value&&k("query")?"data":"cluster";return{name:e in Gr?e:n,rest:t.map(decodeURIComponent)}}function bc(){
let e=N.value?"unreachable":A.value&&!Q.value?"no leader":"",t=e||(Ke.value?"leader":gt.value?"read replica":"follower"),n=()=>[...U.value.filter(o=>o.id!==R.value&&
o.api_addr).map(o=>({name:`Open ${o.id}'s console`,href:we(o,location.hash)})),{name:`Version ${A.value?.build.version.replace(/^v/,"")}`,href:ue("/licenses")}];
return R.value?r(Ie,{label:`This console is served by ${R.value}, ${t}. Open another node's console`,class:`here ${e?"bad":Ke.value?"is-leader":""}`,actions:n,children:[
r("b",{children:R.value})," ",r("i",{children:t})]}):null}function vc(){let{user:e}=Fe.value;return e?r("span",{class:"user",title:`Signed in as ${e}`,children:[
r("svg",{viewBox:"0 0 16 16",role:"img","aria-label":"Signed in as",children:[r("circle",{cx:"8",cy:"5",r:"2.8"}),r("path",{d:"M2.5 14.5a5.5 4.5 0 0 1 11 0"})]}),
r("span",{children:e})]}):null}function _c({name:e}){return r("header",{class:"top",children:[r("a",{class:"brand",href:"#cluster","aria-label":"Quorlite home",
children:[r("svg",{viewBox:"0 0 18 18","aria-hidden":"true",children:[r("path",{class:"lead",d:"M3 4.5h11"}),r("path",{d:"M6 9h8M1 13.5h13"}),r("path",{d:"M15.5\
 1v16"})]}),r("span",{children:"Quorlite"})]}),r("nav",{class:"pages","aria-label":"Pages",children:Object.keys(Gr).map(t=>r("a",{href:`#${t}`,"aria-current":t===
e?"page":void 0,children:t.replace(/^./,n=>n.toUpperCase())}))}),r(bc,{}),r(vc,{}),r("button",{class:"find",onClick:()=>le.value="palette",children:["Go to\u2026 ",
r("kbd",{children:"Ctrl K"})]}),r("button",{class:"icon","aria-label":"Toggle theme",onClick:Vr,children:r("svg",{viewBox:"0 0 16 16","aria-hidden":"true",children:[
r("circle",{cx:"8",cy:"8",r:"6.2"}),r("path",{class:"fill",d:"M8 1.8a6.2 6.2 0 0 1 0 12.4z"})]})})]})}function yc({name:e}){let t=Fn(We.value.filter(n=>e!=="bac\
kup"||!Br(n)));return e==="cluster"||t.level!=="critical"?null:r("p",{class:"banner",role:"status",children:[r("b",{children:t.title})," ",t.text,t.showOtherConsoles&&
r(qr,{})]})}function wc(){let{name:e,rest:t}=gc(),n=Gr[e];return r(x,{children:[r("a",{class:"skip",href:"#main",onClick:o=>(o.preventDefault(),document.querySelector(
"main")?.focus()),children:"Skip to content"}),r(_c,{name:e}),r(yc,{name:e}),r("main",{id:"main",tabIndex:-1,children:r(n,{rest:t})}),r("p",{class:"toast",role:"\
status",hidden:!Ut.value,children:Ut.value}),r(Zo,{}),r(ha,{}),r(ga,{}),r(rs,{})]})}De(()=>{let e=Fn(),t=e.level?e.title.replace(/\.$/,""):Q.value?`${Q.value} i\
s the leader`:"";document.title=t?`${t} \xB7 Quorlite`:"Quorlite"});ba();Bo();var zr=document.createElement("div");zr.id="app";document.body.append(zr);lo(r(wc,
{}),zr);
